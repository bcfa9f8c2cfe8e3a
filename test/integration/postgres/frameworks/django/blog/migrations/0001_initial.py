from django.db import migrations, models


def seed(apps, schema_editor):
    writer = apps.get_model("blog", "Writer").objects.create(full_name="Old", fax="555")
    apps.get_model("blog", "Post").objects.create(author=writer, title="old", price="1.50", published="2020-01-01T00:00Z")


class Migration(migrations.Migration):
    dependencies = [("auth", "0012_alter_user_first_name_max_length")]
    operations = [
        migrations.CreateModel("Writer", [
            ("id", models.BigAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name="ID")),
            ("full_name", models.CharField(max_length=50, unique=True)),
            ("address", models.GenericIPAddressField(null=True)),
            ("fax", models.CharField(max_length=20, default="none")),
        ]),
        migrations.CreateModel("Post", [
            ("id", models.BigAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name="ID")),
            ("author", models.ForeignKey("blog.Writer", models.CASCADE)),
            ("title", models.CharField(max_length=100)),
            ("status", models.CharField(max_length=10, choices=[("draft", "Draft"), ("live", "Live")], default="draft")),
            ("price", models.DecimalField(max_digits=10, decimal_places=2)),
            ("published", models.DateTimeField()),
            ("created", models.DateTimeField(auto_now_add=True)),
        ]),
        migrations.RunPython(seed, migrations.RunPython.noop),
    ]
