from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("blog", "0003_rename")]
    operations = [
        migrations.AlterField("post", "published", models.DateTimeField(db_index=True)),
        migrations.AlterField("post", "title", models.CharField(max_length=200)),
        migrations.AlterUniqueTogether("post", {("author", "title")}),
    ]
