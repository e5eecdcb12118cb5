"""Models whose migration Django writes itself."""
import uuid

from django.contrib.auth.models import User
from django.db import models


class Author(models.Model):
    user = models.OneToOneField(User, models.SET_NULL, null=True)
    email = models.EmailField(unique=True)
    credit = models.PositiveIntegerField(default=10)
    token = models.UUIDField(default=uuid.uuid4)
    joined = models.DateTimeField(auto_now_add=True)


class Tag(models.Model):
    name = models.SlugField(unique=True)


class Book(models.Model):
    author = models.ForeignKey(Author, models.CASCADE)
    title = models.TextField(db_index=True)
    price = models.DecimalField(max_digits=8, decimal_places=2, default=1)
    detail = models.JSONField(default=dict)
    printed = models.DateTimeField(null=True)
    tags = models.ManyToManyField(Tag)

    class Meta:
        unique_together = [("author", "title")]
        indexes = [models.Index(fields=["-printed", "price"], name="newest")]
        constraints = [models.CheckConstraint(check=models.Q(price__gt=0), name="costs")]
