from sqlalchemy import ForeignKey, create_engine, func, inspect, select
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, relationship, selectinload


class Base(DeclarativeBase):
    pass


class Author(Base):
    __tablename__ = "writers"
    id: Mapped[int] = mapped_column(primary_key=True)
    name: Mapped[str]
    books: Mapped[list["Book"]] = relationship()


class Book(Base):
    __tablename__ = "novels"
    id: Mapped[int] = mapped_column(primary_key=True)
    author_id: Mapped[int] = mapped_column(ForeignKey("writers.id"))
    title: Mapped[str]


engine = create_engine("postgresql+psycopg://", pool_pre_ping=True)
with Session(engine) as session, session.begin():
    session.add_all([Author(name=name, books=[Book(title=f"{name} {n}") for n in (1, 2)]) for name in ("Sal", "Sam")])
with Session(engine) as session, session.begin():
    sam = session.scalars(select(Author).filter_by(name="Sam").options(selectinload(Author.books)).with_for_update()).one()
    assert sorted(book.title for book in sam.books) == ["Sam 1", "Sam 2"]
    session.delete(sam.books[0])
    assert session.scalar(select(func.count()).select_from(Book)) == 3

assert [column["name"] for column in inspect(engine).get_columns("novels")] == ["id", "author_id", "title"]
assert inspect(engine).get_foreign_keys("novels")[0]["referred_table"] == "writers"
print("ok")
