from django.db import migrations, models


def fill(apps, schema_editor):
    for author in apps.get_model("blog", "Author").objects.all():
        author.handle = author.name.lower()
        author.save()


class Migration(migrations.Migration):
    dependencies = [("blog", "0005_foreign_key")]
    operations = [
        migrations.AddField("author", "handle", models.CharField(max_length=50, null=True)),
        migrations.RunPython(fill, migrations.RunPython.noop),
        migrations.AlterField("author", "handle", models.CharField(max_length=50, default="")),
    ]
