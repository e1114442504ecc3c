"""The settings for Python in docs/use/frameworks.md, used as applications use them.

Usage: frameworks.py PAGE URL
"""

import asyncio
import re
import sys
import unittest

PAGE, URL = sys.argv[1:3]


def settings():
    """Runs the page's code blocks and returns their variables."""
    with open(PAGE, encoding="utf-8") as page:
        blocks = re.findall(r"^```python\n(.*?)^```$", page.read(), re.MULTILINE | re.DOTALL)
    for block in blocks:
        names = {}
        exec(block.replace("redis://127.0.0.1:6379", URL), names)
        yield names


(DJANGO,) = settings()


class Frameworks(unittest.TestCase):
    def use_django(self, cache):
        cache.set("a", {"x": [1, 2]}, 60)
        self.assertEqual(cache.get("a"), {"x": [1, 2]})
        self.assertFalse(cache.add("a", 1))
        self.assertTrue(cache.touch("a", 100))
        cache.set("n", 1)
        self.assertEqual(cache.incr("n"), 2)
        many = {str(n): n for n in range(20)}
        cache.set_many(many, 60)
        self.assertEqual(cache.get_many(many), many)
        cache.delete_many(many)
        self.assertIsNone(cache.get("7"))
        cache.clear()
        self.assertIsNone(cache.get("a"))

    def test_django(self):
        import django
        from django.conf import settings

        default = DJANGO["CACHES"]["default"]
        other = {**default, "BACKEND": "django_redis.cache.RedisCache"}
        settings.configure(CACHES={"default": default, "other": other}, SESSION_ENGINE=DJANGO["SESSION_ENGINE"])
        django.setup()
        from django.contrib.sessions.backends.cache import SessionStore
        from django.core.cache import caches

        self.use_django(caches["default"])
        self.use_django(caches["other"])
        session = SessionStore()
        session["user"] = 1
        session.save()
        self.assertEqual(SessionStore(session.session_key)["user"], 1)
        session.flush()

    def test_aiocache(self):
        """It drops the user name of the URL."""
        from aiocache import Cache

        async def use():
            async with Cache.from_url(URL) as cache:
                await cache.set("a", {"x": 1})
                self.assertEqual(await cache.get("a"), {"x": 1})
                await cache.clear()
                self.assertIsNone(await cache.get("a"))

        asyncio.run(use())


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
