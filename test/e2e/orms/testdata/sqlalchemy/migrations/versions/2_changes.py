"""What becomes of a table with rows over the years."""
import sqlalchemy as sa
from alembic import op

revision, down_revision = "2", "1"


def upgrade():
    op.execute("UPDATE notes SET title = '' WHERE title IS NULL")
    op.add_column("notes", sa.Column("book_id", sa.Integer, sa.ForeignKey("books.id", ondelete="SET NULL"), index=True))
    op.add_column("notes", sa.Column("written", sa.DateTime, server_default=sa.func.now(), nullable=False))
    op.alter_column("notes", "title", type_=sa.String(80), nullable=False, comment="as shown")
    op.alter_column("notes", "stars", new_column_name="score", server_default="0")
    op.create_unique_constraint("one_title", "notes", ["title"])
    op.create_check_constraint("scores", "notes", "score BETWEEN 0 AND 5")
    op.alter_column("notes", "score", type_=sa.BigInteger)


def downgrade():
    op.alter_column("notes", "score", type_=sa.Integer)
    op.drop_constraint("scores", "notes")
    op.drop_constraint("one_title", "notes")
    op.alter_column("notes", "score", new_column_name="stars", server_default=None)
    op.alter_column("notes", "title", type_=sa.String(20), nullable=True, comment=None)
    op.drop_column("notes", "written")
    op.drop_column("notes", "book_id")
