"""Appended to the settings that `django-admin startproject` writes. libpq reads the address from the environment."""
import os

DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"]}}
INSTALLED_APPS += ["blog"]
