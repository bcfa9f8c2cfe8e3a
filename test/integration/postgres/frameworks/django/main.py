import io, os, re, sys
from datetime import datetime, timedelta, timezone
from decimal import Decimal

import django
from django.core.management import call_command


def manage(*args, **options):
    call_command(*args, stdout=(out := io.StringIO()), **options)
    return out.getvalue()


if not os.path.exists("mysite"):
    os.system("python3 -m django startproject mysite . && cat settings.py >> mysite/settings.py")
os.environ.update(DJANGO_SETTINGS_MODULE="mysite.settings", DJANGO_SUPERUSER_PASSWORD="secret")
django.setup()

from django.contrib.admin.models import LogEntry
from django.contrib.auth.models import Permission, User
from django.core.paginator import Paginator
from django.db import IntegrityError, transaction
from django.db.models import Count, F, Max, StdDev, Sum
from django.db.models.functions import Now
from django.test import Client
from django.utils.timezone import override

from blog.models import Author, Post

posts = Post.objects.order_by("title")
day = datetime(2024, 3, 1, 23, 30, tzinfo=timezone.utc)
browser = Client(headers={"host": "localhost"})


def step(name, work):
    try:
        print(f"{name}: {work()!r}")
    except Exception as error:
        print(f"{name}: failed: {error!r}")


@transaction.atomic
def create(name):
    author = Author.objects.create(name=name, address="192.0.2.1")
    Post.objects.bulk_create(
        Post(author=author, title=f"{name} {i}", price=Decimal("9.95") * i, meta={"n": i}, published=day + timedelta(i))
        for i in (1, 2, 3)
    )
    return Author.objects.filter(pk=author.pk).values("name", "active", "address").get()


@transaction.atomic
def duplicate():
    try:
        with transaction.atomic():
            Author.objects.create(name="lost")
            Author.objects.create(name="ann")
    except IntegrityError as error:
        return str(error), Author.objects.count()


def log_in():
    page = browser.post("/admin/login/?next=/admin/", {"username": "root", "password": "secret"}, follow=True)
    return re.findall("<title>(.*)</title>", page.text)


def edit():
    post = posts.get(title="ann 1")
    url = f"/admin/blog/post/{post.pk}/change/"
    options = sorted(re.findall(r">(\w+)</option>", browser.get(url).text))
    form = dict(author=post.author_id, readers=[User.objects.get().pk], title="edited", status="live", likes=7)
    form.update(price="1.50", meta='{"n": 0}', published_0="2024-05-01", published_1="12:00")
    assert browser.post(url, form).status_code == 302
    return options, posts.filter(readers__username="root"), LogEntry.objects.get().get_change_message()


def permit():
    user = User.objects.create_user("guest")
    user.user_permissions.add(Permission.objects.get(codename="view_post"))
    return User.objects.get(pk=user.pk).get_all_permissions()


@transaction.atomic
def take_job():
    post = posts.select_for_update(skip_locked=True).first()
    post.likes += 1
    post.save()
    return posts.first().likes


if sys.argv[1] == "migrate":
    step("migrate", lambda: manage("migrate"))
    step("one step back", lambda: (manage("migrate", "blog", "0006"), [a.fax for a in Author.objects.raw("SELECT * FROM blog_author")]))
    step("forward again", lambda: manage("migrate"))
    step("seed", lambda: create("seed"))
elif sys.argv[1] == "first":
    step("no pending migration", lambda: manage("migrate"))
    step("createsuperuser", lambda: manage("createsuperuser", username="root", email="", interactive=False))
    step("create", lambda: create("ann"))
    step("update", lambda: posts.update(likes=F("likes") + 1, price=F("price") * Decimal("1.19")))
else:
    step("migrated rows", lambda: Author.objects.order_by("name").values_list("name", "active", "handle"))
    step("makemigrations", lambda: manage("makemigrations", dry_run=True))
    print(manage("inspectdb"))
    step("create more", lambda: create("bob"))
    step("log in", log_in)
    step("admin's list", lambda: re.findall(r">(\w+ \d)</a></th>", browser.get("/admin/blog/post/?q=ANN").text))
    step("admin's form", edit)
    step("permissions", permit)
    step("unique violation", duplicate)
    step("find or create", lambda: [Author.objects.get_or_create(name=name) for name in ("ann", "cy")])
    rows = posts.order_by("-published", "title").values_list("title", "author__name", "price", "published", "meta")
    step("list page", lambda: list(Paginator(rows, 4).page(2)))
    totals = Author.objects.order_by("name").values_list("name", Count("post"), Sum("post__price"), Max("post__published"))
    step("totals", lambda: totals)
    step("StdDev", lambda: round(posts.aggregate(s=StdDev("likes"))["s"], 6))
    step("clock", lambda: posts.filter(created__gt=Now() - timedelta(1)).count())
    step("time zone", override("Europe/Berlin")(lambda: list(posts.filter(published__date="2024-03-03"))))
    step("JSON", lambda: posts.filter(meta__n=2))
    step("JSON order", lambda: posts.filter(meta__n__gt=2))
    step("regular expression", lambda: posts.filter(title__iregex=r"^B.b \d$"))
    step("skip locked", take_job)
    step("explain", lambda: len(posts.explain()) > 0)
    step("dumpdata", lambda: manage("dumpdata", "blog", output="blog.json"))
    step("delete", lambda: Author.objects.get(name="bob").delete())
    step("loaddata", lambda: manage("loaddata", "blog.json"))
    step("flush", lambda: (manage("flush", interactive=False), posts.count()))
