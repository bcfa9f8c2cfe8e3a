from sqlalchemy import BigInteger, ForeignKey, create_engine, func, inspect, select
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, relationship, selectinload


class Base(DeclarativeBase):
    type_annotation_map = {int: BigInteger}


class Author(Base):
    __tablename__ = "authors"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str]
    books: Mapped[list["Book"]] = relationship()


class Book(Base):
    __tablename__ = "books"
    id: Mapped[int] = mapped_column(primary_key=True)
    author_id: Mapped[int] = mapped_column(ForeignKey("authors.id"))
    title: Mapped[str]


engine = create_engine("postgresql+psycopg://", pool_pre_ping=True)
with Session(engine) as session, session.begin():
    session.add_all([Author(name=name, books=[Book(title=f"{name} {n}") for n in (1, 2)]) for name in ("Sal", "Sam")])
with Session(engine) as session, session.begin():
    sam = session.scalars(select(Author).filter_by(name="Sam").options(selectinload(Author.books)).with_for_update()).one()
    assert sorted(book.title for book in sam.books) == ["Sam 1", "Sam 2"]
    session.delete(sam.books[0])
    assert session.scalar(select(func.count()).select_from(Book)) == 3

assert [column["name"] for column in inspect(engine).get_columns("books")] == ["id", "author_id", "title"]
assert inspect(engine).get_foreign_keys("books")[0]["referred_table"] == "authors"
print("ok")
