import enum, os, sys, uuid
from datetime import datetime
from decimal import Decimal

from alembic import command
from alembic.config import Config
from sqlalchemy import JSON, ForeignKey, Numeric, String, create_engine, func, inspect, select, text, true, update
from sqlalchemy.dialects.postgresql import insert
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, joinedload, mapped_column, relationship

Status = enum.Enum("Status", "new live")


class Base(DeclarativeBase):
    id: Mapped[int] = mapped_column(primary_key=True)


class Author(Base):
    __tablename__ = "author"
    name: Mapped[str] = mapped_column(String(50), unique=True)
    active: Mapped[bool] = mapped_column(server_default=true())
    handle: Mapped[str] = mapped_column(default="")
    token: Mapped[uuid.UUID] = mapped_column(server_default=func.gen_random_uuid())
    created: Mapped[datetime] = mapped_column(server_default=func.now())
    posts: Mapped[list["Post"]] = relationship(back_populates="author", cascade="all, delete-orphan")


class Post(Base):
    __tablename__ = "post"
    author_id: Mapped[int] = mapped_column(ForeignKey("author.id"))
    author: Mapped[Author] = relationship(back_populates="posts")
    title: Mapped[str]
    status: Mapped[Status] = mapped_column(default=Status.new)
    likes: Mapped[int] = mapped_column(default=0)
    price: Mapped[Decimal] = mapped_column(Numeric(10, 2))
    meta: Mapped[dict] = mapped_column(JSON)
    published: Mapped[datetime] = mapped_column(index=True)


engine = create_engine(os.environ["DATABASE_URL"])
db = Session(engine)
alembic = Config()
alembic.set_main_option("script_location", "migrations")
titles = select(Post.title).order_by(Post.title)


def step(name, work):
    try:
        with db.begin():
            result = work()
        print(f"{name}: {result!r}")
    except Exception as error:
        print(f"{name}: failed: {error!r}")


def create(name):
    posts = [
        Post(title=f"{name} {i}", price=Decimal("9.95") * i, meta={"n": i}, published=datetime(2024, 3, i, 23, 30))
        for i in (1, 2, 3)
    ]
    db.add(author := Author(name=name, posts=posts))
    db.flush()
    db.refresh(author)
    return author.name, author.token.version, type(author.created), len(author.posts)


def edit():
    post = db.scalar(select(Post).filter_by(title="ann 1").with_for_update())
    post.likes += 1
    post.status = Status.live
    return db.execute(select(Post.title, Post.likes).filter_by(status=Status.live)).all()


def duplicate():
    try:
        with db.begin_nested():
            db.add_all([Author(name="lost"), Author(name="ann")])
    except IntegrityError as error:
        return str(error.orig), db.query(Author).count()


if sys.argv[1] == "migrate":
    command.upgrade(alembic, "r1")
    command.upgrade(alembic, "head")
    command.downgrade(alembic, "-1")
    step("one step back", lambda: db.execute(text("SELECT name, fax FROM author")).all())
    command.upgrade(alembic, "head")
    step("seed", lambda: create("seed"))
elif sys.argv[1] == "first":
    step("no pending migration", lambda: Base.metadata.create_all(engine))
    step("reflect", lambda: [(c["name"], c["type"], c["nullable"]) for c in inspect(engine).get_columns("post")])
    step("create", lambda: create("ann"))
    step("update", lambda: db.execute(update(Post).values(likes=Post.likes + 1, price=Post.price * Decimal("1.19"))).rowcount)
else:
    step("migrated rows", lambda: db.execute(select(Author.name, Author.active, Author.handle).order_by(Author.name)).all())
    command.current(alembic)
    command.check(alembic)
    step("create more", lambda: create("bob"))
    step("edit", edit)
    step("unique violation", duplicate)
    missing = insert(Author).values([{"name": "ann"}, {"name": "cy"}]).on_conflict_do_nothing()
    step("find or create", lambda: db.scalars(missing.returning(Author.name)).all())
    page = select(Post).options(joinedload(Post.author)).order_by(Post.published.desc(), Post.title).limit(4).offset(4)
    step("list page", lambda: [(p.title, p.author.name, p.status, p.price, p.published, p.meta) for p in db.scalars(page)])
    totals = select(Post.status, func.count(), func.sum(Post.price)).group_by(Post.status).order_by(Post.status)
    step("totals", lambda: db.execute(totals).all())
    step("JSON", lambda: db.scalars(titles.where(Post.meta["n"].as_integer() > 2)).all())
    step("cursor", lambda: list(db.scalars(titles.execution_options(yield_per=4)).partitions()))
    step("delete", lambda: (db.delete(db.query(Author).filter_by(name="ann").one()), db.query(Post).count()))
