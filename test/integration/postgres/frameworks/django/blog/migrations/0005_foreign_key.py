from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("blog", "0004_index")]
    operations = [
        migrations.AddField("post", "editor", models.ForeignKey("auth.User", models.SET_NULL, "+", null=True, blank=True)),
        migrations.AddField("post", "readers", models.ManyToManyField("auth.User", blank=True)),
    ]
