from django.db import migrations, models


class Migration(migrations.Migration):
    atomic = False  # it fills in the default, and then alters the table
    dependencies = [("notes", "0002_changes")]
    operations = [migrations.AlterField("Memo", "body", models.TextField(default="none"))]
