import sqlalchemy as sa
from alembic import op

revision, down_revision = "1", None


def upgrade():
    notes = op.create_table(
        "notes",
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("title", sa.String(20)),
        sa.Column("stars", sa.Integer),
    )
    op.bulk_insert(notes, [{"title": "a", "stars": 1}, {"title": "b", "stars": 2}])


def downgrade():
    op.drop_table("notes")
