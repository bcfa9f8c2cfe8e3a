from django.db import migrations


class Migration(migrations.Migration):
    dependencies = [("blog", "0006_data")]
    operations = [
        migrations.RemoveField("author", "fax"),
    ]
