from django.db import migrations


class Migration(migrations.Migration):
    dependencies = [("blog", "0002_defaults")]
    operations = [
        migrations.RenameField("writer", "full_name", "name"),
        migrations.RenameModel("Writer", "Author"),
    ]
