from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("notes", "0002_changes")]
    operations = [
        migrations.AlterField("Memo", "body", models.TextField(default="none")),
        migrations.AlterField("Memo", "stars", models.BigIntegerField(default=0)),
        migrations.AlterField("Memo", "id", models.BigAutoField(primary_key=True)),
    ]
