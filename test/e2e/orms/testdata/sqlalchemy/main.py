"""A shop on SQLAlchemy, with migrations by Alembic."""
import sqlalchemy as sa
from alembic import command
from alembic.autogenerate import compare_metadata
from alembic.config import Config
from alembic.migration import MigrationContext
from sqlalchemy.dialects.postgresql import ARRAY, JSONB, insert
from sqlalchemy.orm import Session, declarative_base, joinedload, relationship, selectinload

engine = sa.create_engine("postgresql://")
Base = declarative_base()
book_tags = sa.Table(
    "book_tags", Base.metadata,
    sa.Column("book_id", sa.ForeignKey("books.id", ondelete="CASCADE"), primary_key=True),
    sa.Column("tag_id", sa.ForeignKey("tags.id"), primary_key=True),
)


class Author(Base):
    __tablename__ = "authors"
    id = sa.Column(sa.Integer, primary_key=True)
    email = sa.Column(sa.String(80), unique=True, nullable=False)
    credit = sa.Column(sa.Integer, sa.CheckConstraint("credit >= 0"), server_default="10")
    state = sa.Column(sa.String(8), sa.CheckConstraint("state IN ('new', 'known')"), server_default="new")
    joined = sa.Column(sa.DateTime(timezone=True), server_default=sa.func.now())
    books = relationship("Book", backref="author", cascade="all, delete-orphan")


class Book(Base):
    __tablename__ = "books"
    __table_args__ = (sa.UniqueConstraint("author_id", "title"), {"comment": "what is sold"})
    id = sa.Column(sa.BigInteger, primary_key=True)
    author_id = sa.Column(sa.ForeignKey("authors.id"), nullable=False)
    title = sa.Column(sa.Text, index=True)
    price = sa.Column(sa.Numeric(8, 2))
    detail = sa.Column(JSONB)
    years = sa.Column(ARRAY(sa.Integer))
    cover = sa.Column(sa.Enum("soft", "hard", name="cover"), server_default="soft")
    tags = relationship("Tag", secondary=book_tags, order_by="Tag.name")


class Tag(Base):
    __tablename__ = "tags"
    id = sa.Column(sa.Integer, sa.Identity(), primary_key=True)
    name = sa.Column(sa.String, unique=True, index=True)


def rows(s):
    tags = [Tag(name="gothic"), Tag(name="novel")]
    mary = Author(email="mary@example.com", books=[
        Book(title="Frankenstein", price=9.5, detail={"pages": 280}, years=[1818, 1831], tags=tags),
        Book(title="Mathilda", price=4.25, cover="hard", tags=tags[1:]),
    ])
    percy = Author(email="percy@example.com", books=[Book(title="Ozymandias", tags=tags[:1])])
    s.add_all([mary, percy])
    s.commit()
    print("created:", mary.id, percy.id, percy.credit, percy.state)
    new = insert(Author).values(email=percy.email, credit=3)
    new = new.on_conflict_do_update(index_elements=["email"], set_={"credit": Author.credit + new.excluded.credit})
    print("upsert:", s.execute(new.returning(Author.id, Author.credit)).one())
    for b in s.query(Book).options(selectinload(Book.author), joinedload(Book.tags)).order_by(Book.title).limit(5):
        print("book:", b.title, b.author.email, b.price, b.detail, b.years, [t.name for t in b.tags])
    print("sums:", *s.query(Author.email, sa.func.sum(Book.price)).join(Book).group_by(Author.id).order_by(Author.id))
    print("covers:", *s.query(Book.cover, sa.func.count()).group_by(Book.cover).order_by(Book.cover))
    thick = (Book.detail["pages"].as_integer() > 100) & Book.years.contains([1818])
    print("cursor:", [a.email for a in s.query(Author).filter(Author.books.any(thick)).yield_per(1)])
    s.delete(percy)
    s.commit()
    print("left:", s.query(Book).count(), s.query(book_tags).count())


def constraints(s):
    for write in (
        lambda: s.add(Author(email="mary@example.com")),
        lambda: s.add(Book(author_id=1, title="Mathilda")),
        lambda: s.add(Book(author_id=99)),
        lambda: s.delete(s.get(Tag, 1)),
        lambda: s.add(Author(email="poor@example.com", credit=-1)),
        lambda: s.add(Author()),
    ):
        try:
            with s.begin():
                write()
        except sa.exc.IntegrityError as e:
            print("refused:", type(e.orig).__name__, e.orig.diag.constraint_name, e.orig.diag.message_primary)


def transactions(s):
    for attempt in range(1, 6):
        try:
            with s.begin():
                s.connection(execution_options={"isolation_level": "REPEATABLE READ"})
                mary = s.get(Author, 1)
                if attempt == 1:  # another connection comes between
                    with engine.begin() as other:
                        other.execute(sa.update(Author).values(credit=Author.credit + 5))
                mary.credit -= 1
            break
        except sa.exc.OperationalError as e:
            print("again:", type(e.orig).__name__)
    with s.begin():
        s.refresh(mary, with_for_update=True)
        try:
            with s.begin_nested():
                s.add_all([Tag(name="lost"), Tag(name="novel")])
        except sa.exc.IntegrityError:
            s.add(Tag(name="kept"))
    print("committed:", mary.credit, *s.scalars(sa.select(Tag.name).order_by(Tag.name)))


def introspect(s):
    i = sa.inspect(engine)
    print(i.get_schema_names(), i.get_view_names(), sorted(i.get_sequence_names()), i.get_enums())
    for table in sorted(i.get_table_names()):
        print(table, i.get_pk_constraint(table), i.get_table_comment(table))
        for get in i.get_columns, i.get_foreign_keys, i.get_unique_constraints, i.get_check_constraints, i.get_indexes:
            for found in sorted(get(table), key=lambda f: f["name"]):
                print(" ", {k: v for k, v in found.items() if v})
    context = MigrationContext.configure(s.connection(), opts={"compare_type": True, "compare_server_default": True})
    print("not in the models:", [(d[0], d[1].name) for d in compare_metadata(context, Base.metadata)])


alembic = Config(attributes={"engine": engine})
alembic.set_main_option("script_location", "migrations")
Base.metadata.create_all(engine)
command.upgrade(alembic, "head")
for step in rows, constraints, transactions, introspect:
    with Session(engine) as session:
        step(session)
command.downgrade(alembic, "base")
Base.metadata.drop_all(engine)
print("tables:", sa.inspect(engine).get_table_names())
