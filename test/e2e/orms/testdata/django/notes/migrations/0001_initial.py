from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies = [("auth", "0001_initial")]
    operations = [
        migrations.CreateModel("Note", [
            ("id", models.AutoField(primary_key=True)),
            ("title", models.CharField(max_length=20)),
            ("body", models.CharField(max_length=200, null=True)),
            ("stars", models.IntegerField(default=0)),
        ]),
        migrations.RunSQL("INSERT INTO notes_note (title, body, stars) VALUES ('a', 'x', 1), ('b', NULL, 2)", ""),
    ]
