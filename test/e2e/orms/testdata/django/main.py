"""A shop on Django, beside the applications that a new project has."""
import os
from concurrent.futures import ThreadPoolExecutor

import django
from django.conf import settings

settings.configure(
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"]}},
    INSTALLED_APPS=["django.contrib." + app for app in ("admin", "auth", "contenttypes", "sessions")]
    + ["shop", "notes"],
    DEFAULT_AUTO_FIELD="django.db.models.BigAutoField",
    SECRET_KEY="of a test",
    TIME_ZONE="Europe/Berlin",
    USE_TZ=True,
)
django.setup()

from django.contrib.auth.models import Group, Permission, User
from django.contrib.sessions.backends.db import SessionStore
from django.core.management import call_command
from django.db import IntegrityError, OperationalError, connection, transaction
from django.db.models import Count, Exists, F, OuterRef, Sum
from django.db.models.functions import TruncMonth
from shop.models import Author, Book, Tag


def manage(*args, **options):
    call_command(*args, verbosity=0, **options)


def users():
    user, editors = User.objects.create_user("mary"), Group.objects.create(name="editors")
    editors.permissions.set(Permission.objects.filter(content_type__app_label="shop", codename__endswith="_book"))
    user.groups.add(editors)
    print("may:", sorted(user.get_all_permissions()))
    session = SessionStore()
    session["user"] = user.pk
    session.create()
    print("session:", SessionStore(session.session_key)["user"])


def rows():
    mary = Author.objects.create(email="mary@example.com", user=User.objects.get(username__iexact="MARY"))
    percy, new = Author.objects.update_or_create(email="percy@example.com", defaults={"credit": 3})
    books = Book.objects.bulk_create([
        Book(author=mary, title="Frankenstein", detail={"pages": 280}, printed="2024-02-29 23:30Z"),
        Book(author=mary, title="Mathilda"),
        Book(author=percy, title="Ozymandias"),
    ])
    print("created:", mary.pk, percy.pk, new, [b.pk for b in books])
    Tag.objects.bulk_create([Tag(name=n) for n in ("gothic", "novel", "gothic")], ignore_conflicts=True)
    for b in books:
        b.tags.set(Tag.objects.order_by("name")[:b.pk])
        b.price = b.pk * 2.25
    Book.objects.bulk_update(books, ["price"])
    for b in Book.objects.select_related("author__user").prefetch_related("tags").order_by("title"):
        print("book:", b.title, b.author.user, b.price, b.detail, sorted(t.name for t in b.tags.all()))
    print("sums:", *Author.objects.values_list("email").annotate(Count("book"), Sum("book__price")).order_by("email"))
    thick = Book.objects.filter(detail__pages__gt=100, detail__has_key="pages", title__icontains="STEIN")
    print("month:", thick.annotate(month=TruncMonth("printed")).get(printed__day=1).month)
    print("cursor:", [a.email for a in Author.objects.filter(Exists(thick.filter(author=OuterRef("pk")))).iterator()])
    print("deleted:", percy.delete())


def constraints():
    for write in (
        lambda: Author.objects.create(email="mary@example.com"),
        lambda: Book.objects.create(author_id=1, title="Mathilda"),
        lambda: Book.objects.create(author_id=99, title="Nobody's"),
        lambda: Author.objects.update(credit=-1),
        lambda: Author.objects.update(email=None),
    ):
        try:
            with transaction.atomic():
                write()
                print("taken until the commit")
        except IntegrityError as e:
            print("refused:", e.__cause__.pgcode, e.__cause__.diag.constraint_name, e.__cause__.diag.message_primary)


def transactions():
    for attempt in range(1, 6):
        try:
            with transaction.atomic():
                connection.cursor().execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
                mary = Author.objects.get(pk=1)
                if attempt == 1:  # another connection comes between
                    with ThreadPoolExecutor() as other:
                        other.submit(Author.objects.update, credit=F("credit") + 5).result()
                mary.credit -= 1
                mary.save()
            break
        except OperationalError as e:
            print("again:", e.__cause__.pgcode)
    with transaction.atomic():
        book = Book.objects.select_related("author").select_for_update().get(pk=1)
        try:
            with transaction.atomic():
                Tag.objects.create(name="lost")
                Tag.objects.create(name="novel")
        except IntegrityError:
            Tag.objects.create(name="kept")
    print("committed:", book.author.credit, *Tag.objects.order_by("name").values_list("name", flat=True))


def introspect():
    tables = ["notes_memo", "shop_author", "shop_book"]
    manage("inspectdb", *tables)
    with connection.cursor() as cursor:
        for table in tables:
            print(connection.introspection.get_sequences(cursor, table))
            for name, c in sorted(connection.introspection.get_constraints(cursor, table).items()):
                print(name, {k: v for k, v in c.items() if v})


def fixtures():
    manage("dumpdata", "auth.user", "auth.group", "shop", natural_foreign=True, output="all.json")
    manage("flush", interactive=False)
    print("flushed:", Book.objects.count())
    manage("loaddata", "all.json")
    print("loaded:", Book.objects.count(), "next:", Book.objects.create(author_id=1, title="Valperga").pk)


manage("makemigrations", "shop")
manage("migrate")
print("tables:", *connection.introspection.table_names())
users()
rows()
constraints()
transactions()
introspect()
manage("migrate", "notes", "zero")
fixtures()
for app in ("shop", "sessions", "admin", "auth", "contenttypes"):
    manage("migrate", app, "zero")
print("tables:", *connection.introspection.table_names())
