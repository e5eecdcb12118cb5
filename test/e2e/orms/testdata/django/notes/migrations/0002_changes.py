"""What becomes of a table with rows over the years."""
from django.db import migrations, models
from django.utils import timezone


class Migration(migrations.Migration):
    dependencies = [("notes", "0001_initial")]
    operations = [
        migrations.AddField("Note", "owner", models.ForeignKey("auth.User", models.CASCADE, null=True)),
        migrations.AddField("Note", "written", models.DateTimeField(default=timezone.now)),
        migrations.AlterField("Note", "title", models.CharField(max_length=80, unique=True)),
        migrations.RenameField("Note", "owner", "writer"),
        migrations.AlterUniqueTogether("Note", [("writer", "stars")]),
        migrations.RenameModel("Note", "Memo"),
    ]
