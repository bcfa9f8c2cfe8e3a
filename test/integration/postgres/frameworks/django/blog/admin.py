from django.contrib import admin

from .models import Post

admin.site.register(Post, list_filter=["status", "author"], search_fields=["title"], date_hierarchy="published")
