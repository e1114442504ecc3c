"""RedisVL's semantic cache, message history and router."""

from common import *
from redisvl.extensions.cache.llm import SemanticCache
from redisvl.extensions.message_history import SemanticMessageHistory
from redisvl.extensions.router import Route, SemanticRouter
from redisvl.query.filter import Tag
from redisvl.utils.vectorize import CustomVectorizer

ROUTES = {"weather": ["Will it rain tomorrow?", "How hot is it outside?"], "billing": ["I was charged twice"]}
options = {"vectorizer": CustomVectorizer(embed), "redis_url": URL}
cache = SemanticCache("answers", 0.2, filterable_fields=[{"name": "user", "type": "tag"}], **options)
history = SemanticMessageHistory("talks", distance_threshold=0.7, **options)
router = SemanticRouter(
    "topics", [Route(name=name, references=texts, distance_threshold=0.7) for name, texts in ROUTES.items()], **options
)


def answers(prompt, user):
    return [hit["response"] for hit in cache.check(prompt, filter_expression=Tag("user") == user)]


def write():
    cache.store("What is the capital of France?", "Paris", filters={"user": "ann"}, ttl=3600)
    for note in NOTES:
        history.add_message({"role": "user", "content": note["text"]}, session_tag=note["user"])


def check():
    expect(answers("Which city is France's capital?", "ann"), ["Paris"])
    expect(answers("Which city is France's capital?", "bob"), [])
    expect(answers("How do I bake bread?", "ann"), [])
    expect(history.get_recent(2, as_text=True, session_tag="ann"), [TEXTS["job"], TEXTS["sport"]])
    expect(history.get_relevant(FOOD, as_text=True, top_k=1, session_tag="ann"), [TEXTS["nuts"]])
    expect(history.get_relevant(FOOD, as_text=True, session_tag="bob"), [])
    statements = ["Is a storm coming tomorrow?", "Why did you charge my card two times?", "Explain quantum gravity"]
    expect([router(statement).name for statement in statements], ["weather", "billing", None])


def change():
    cache.clear()
    expect(answers("What is the capital of France?", "ann"), [])
    history.add_message({"role": "user", "content": NEW_TEXT}, session_tag="bob")
    expect(history.get_relevant(NEW_QUESTION, as_text=True, top_k=1, session_tag="bob"), [NEW_TEXT])
    router.add_route_references("billing", ["Send me an invoice"])
    router.remove_route("weather")
    expect([router(statement).name for statement in ["I need the invoice", "Will it rain?"]], ["billing", None])
