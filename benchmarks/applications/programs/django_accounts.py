"""A Django site behind gunicorn, which keeps its users in PostgreSQL."""

from packaged import Application

from labrys.system import Access, JsonClient, Role, creates, invariant

START = """
until "$0" -m django migrate; do sleep 1; done
exec "$0" -m gunicorn --bind :8000 --workers 2 'django.core.wsgi:get_wsgi_application()'
"""


class DjangoAccounts(Application):
    db = Role("postgres")
    app = Role(port=8000, health_path="/health")

    requirements = (
        *("django==5.2.20", "asgiref==3.14.0", "sqlparse==0.6.1", "gunicorn==27.0.1"),
        *("psycopg==3.3.11", "psycopg-binary==3.3.11", "typing-extensions==4.16.0"),
    )

    def command(self, node: str) -> list[str]:
        variables = f"DATABASE={self.address('db')}", "DJANGO_SETTINGS_MODULE=django_service"
        return self.with_packages(*variables, "sh", "-c", START, self.python(node))

    def client(self, node: str, access: Access) -> JsonClient:
        return Accounts(self.url(node), access.timeout_s)


class Accounts(JsonClient):
    @creates
    def sign_up(self, key: str) -> None:
        self.call("POST", f"/users/{key}")

    @invariant
    def has_one_group(self, key: str) -> None:
        assert self.call("GET", f"/users/{key}") == [key]
