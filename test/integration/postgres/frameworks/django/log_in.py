import re

from django.test import Client

browser = Client(headers={"host": "localhost"})
page = browser.post("/admin/login/?next=/admin/", {"username": "root", "password": "secret"}, follow=True)
print(*re.findall("<title>(.*)</title>", page.text))
