from django.db import models


class Author(models.Model):
    name = models.CharField(max_length=50, unique=True)
    active = models.BooleanField(default=True)
    address = models.GenericIPAddressField(null=True)
    handle = models.CharField(max_length=50, default="")

    def __str__(self):
        return self.name


class Post(models.Model):
    author = models.ForeignKey(Author, models.CASCADE)
    editor = models.ForeignKey("auth.User", models.SET_NULL, "+", null=True, blank=True)
    readers = models.ManyToManyField("auth.User", blank=True)
    title = models.CharField(max_length=200)
    status = models.CharField(max_length=10, choices=models.TextChoices("Status", "draft live"), default="draft")
    likes = models.PositiveIntegerField(default=0)
    price = models.DecimalField(max_digits=10, decimal_places=2)
    meta = models.JSONField(default=dict, blank=True)
    published = models.DateTimeField(db_index=True)
    created = models.DateTimeField(auto_now_add=True)

    class Meta:
        unique_together = [("author", "title")]

    def __str__(self):
        return self.title
