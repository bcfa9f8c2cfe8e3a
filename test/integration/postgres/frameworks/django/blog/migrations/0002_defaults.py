from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("blog", "0001_initial")]
    operations = [
        migrations.AddField("writer", "active", models.BooleanField(default=True)),
        migrations.AddField("post", "likes", models.PositiveIntegerField(default=0)),
        migrations.AddField("post", "meta", models.JSONField(default=dict, blank=True)),
    ]
