"""Searches with django.contrib.postgres. The assertions also hold on PostgreSQL 15."""
import os

import django
from django.conf import settings

settings.configure(
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"]}},
    INSTALLED_APPS=["django.contrib.postgres"],
    DEFAULT_AUTO_FIELD="django.db.models.BigAutoField",
)
django.setup()

from django.contrib.postgres.indexes import GinIndex
from django.contrib.postgres.operations import TrigramExtension, UnaccentExtension
from django.contrib.postgres.search import (
    SearchHeadline, SearchQuery, SearchRank, SearchVector, SearchVectorField, TrigramDistance, TrigramSimilarity,
)
from django.db import connection, models
from django.db.models import F, Value


class Entry(models.Model):
    title = models.CharField(max_length=100)
    body = models.TextField(null=True)
    language = models.CharField(max_length=20, default="english")
    words = SearchVectorField(null=True)

    class Meta:
        app_label = "blog"
        indexes = [
            GinIndex(fields=["words"], name="entry_words"),
            GinIndex(fields=["title"], name="entry_title", opclasses=["gin_trgm_ops"]),
            GinIndex(SearchVector("title", "body", config="english"), name="entry_text"),
        ]


def check(rows, *want, field="title"):
    got = tuple(rows.values_list(field, flat=True))
    assert got == want, f"got {got}, want {want}: {rows.query}"


with connection.schema_editor() as editor:
    for extension in TrigramExtension(), UnaccentExtension(), TrigramExtension():
        extension.database_forwards("blog", editor, None, None)
    editor.create_model(Entry)

Entry.objects.bulk_create([
    Entry(title="Cheese on toast", body="Melted cheeses make a quick lunch"),
    Entry(title="Pizza", body="Tomatoes and cheese on bread"),
    Entry(title="Crème brûlée", body=None),
    Entry(title="Häuser", body="Alte Häuser", language="german"),
])
entries = Entry.objects.order_by("id")
both = SearchVector("title", "body", config="english")
weighted = SearchVector("title", weight="A") + SearchVector("body", weight="B")

check(entries.filter(body__search="cheese"), "Cheese on toast", "Pizza")
check(entries.annotate(s=both).filter(s=SearchQuery("tomato", config="english")), "Pizza")
check(entries.annotate(s=SearchVector("body", config=F("language"))).filter(s=SearchQuery("haus", config=F("language"))), "Häuser")

entries.update(words=weighted)
check(entries.filter(words=SearchQuery("toast") | SearchQuery("bread")), "Cheese on toast", "Pizza")
check(entries.filter(words=SearchQuery("cheese") & ~SearchQuery("toast")), "Pizza")
check(entries.filter(words=SearchQuery("quick lunches", search_type="phrase")), "Cheese on toast")
check(entries.filter(words=SearchQuery("tom:* & cheese:B", search_type="raw")), "Pizza")
check(entries.filter(words=SearchQuery('cheese -"quick lunch"', search_type="websearch")), "Pizza")
check(entries.filter(title="Pizza"), "'bread':6B 'chees':4B 'pizza':1A 'tomato':2B", field="words")

query = SearchQuery("cheese")
check(entries.annotate(rank=SearchRank(weighted, query)).filter(rank__gte=0.3).order_by("-rank"), "Cheese on toast")
ranked = entries.filter(words=query).annotate(
    rank=SearchRank(F("words"), query, weights=[0.2, 0.4, 0.6, 0.8], normalization=Value(2).bitor(Value(4))),
    density=SearchRank(F("words"), query, cover_density=True),
    headline=SearchHeadline("body", query, start_sel="<em>", stop_sel="</em>", max_words=4, min_words=2),
)
check(ranked.order_by("-rank"), "Pizza", "Cheese on toast")
check(ranked, 1.4, 0.4, field="density")
check(ranked, "<em>cheeses</em> make", "<em>cheese</em> on bread", field="headline")

check(entries.filter(title__trigram_similar="Piza"), "Pizza")
check(entries.annotate(s=TrigramSimilarity("title", "chese toast")).filter(s__gt=0.3), "Cheese on toast")
check(entries.annotate(d=TrigramDistance("title", "pizzas")).order_by("d")[:1], "Pizza")
check(entries.filter(title__unaccent__icontains="creme"), "Crème brûlée")

with connection.cursor() as cursor:
    indexes = connection.introspection.get_constraints(cursor, Entry._meta.db_table)
assert indexes["entry_words"]["type"] == "gin", indexes
print("ok")
