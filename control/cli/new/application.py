"""Decides what each service of an application's compose file is, and where the clients go."""

import json
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

Service = Mapping[str, Any]

STORE_PORTS: Final = {
    **{"postgres": 5432, "postgis": 5432, "pgvector": 5432, "timescale": 5432, "mysql": 3306},
    **{"mariadb": 3306, "mongo": 27017, "etcd": 2379, "redis": 6379, "valkey": 6379},
    **{"rabbitmq": 5672, "nats": 4222, "kafka": 9092, "zookeeper": 2181, "memcached": 11211},
    **{"elasticsearch": 9200, "opensearch": 9200, "minio": 9000, "clickhouse": 8123},
    **{"cassandra": 9042, "mssql": 1433, "influxdb": 8086, "meilisearch": 7700, "neo4j": 7687},
    **{"couchdb": 5984, "qdrant": 6333, "keydb": 6379, "dragonfly": 6379, "azure-sql": 1433},
    "redpanda": 9092,
}
"""The usual port of each database or broker, by a word in the name of its image."""
_STORE_NAME: Final = re.compile(r"(^|[-_])(db|database|cache|broker|queue|mq)\d*($|[-_]\d)")
_TOOL: Final = re.compile(
    r"adminer|pgadmin|myadmin|pgweb|mongo-?express|commander|insight|exporter|grafana|prometheus"
    r"|kibana|dashboards|flower|mailhog|mailpit|maildev|mailcatcher|jaeger|zipkin|portainer|kafdrop"
    r"|watchtower|cadvisor|backup|swagger|dozzle|(kafka|redis|mongo|temporal)-ui|certbot"
)
_JOB: Final = re.compile(
    r"(^|[-_])(init|migrat\w*|set-?up|seed\w*|bootstrap|prestart|creat\w*)($|[-_])"
)
_WORKER: Final = re.compile(r"worker|celery|sidekiq|consumer|scheduler|cron|beat")
_PROXY: Final = re.compile(r"nginx|traefik|caddy|haproxy|envoy|proxy|httpd")
_FRONT_END: Final = re.compile(r"front|client|(^|[-_])ui$")
_API: Final = re.compile(r"api|back-?end|server|app|web")
_HTTP_PORTS: Final = (80, 8080, 8000, 3000, 5000)
_OTHER_PORTS: Final = frozenset({22, 25, 443, 5005, 5678, 8443, 9229, 9230})
"""These are rarely for plain HTTP: SSH, mail, TLS and debuggers."""
_OF_PROXY: Final = re.compile(r"loadbalancer\.server\.port\W+(\d+)")


class Application:
    """The services of one file."""

    def __init__(
        self, services: Mapping[str, Service], ports_of: Callable[[Service], Sequence[int]]
    ) -> None:
        """`ports_of` returns the ports inside a container, from its service or its image."""
        self._services = services
        self._ports_of = ports_of

    def left_out(self, name: str) -> str | None:
        """Return why a service gets no role, or None if it gets one."""
        service = self._services[name]
        for other in self._services.values():
            needed = other.get("depends_on")
            how = needed.get(name) if isinstance(needed, Mapping) else None
            if how and how.get("condition") == "service_completed_successfully":
                return "runs once"
        lasts = service.get("restart") in ("always", "unless-stopped") or self._has_port(name)
        if _JOB.search(name) and not lasts:
            return "runs once"
        return "is a tool" if _TOOL.search(self._words(name)) else None

    def serving(self, names: Sequence[str]) -> str | None:
        """Return the service that the clients should use; None if these are only databases."""
        servers = [name for name in names if not (self.is_store(name) or self.is_worker(name))]
        return max(servers, key=self._likelihood, default=None)

    def built_on_others(self, names: Sequence[str]) -> list[str]:
        """Return the services that are built from the user's sources, and depend on others."""
        return [name for name in names if "build" in self._services[name] and self.needed(name)]

    def is_cluster(self, group: Sequence[str]) -> bool:
        """Whether services with the same image are peers, whatever their names."""
        has_front_end = any(map(_FRONT_END.search, group))
        return self.serving(group) is None or (
            all(map(self._has_port, group)) and not has_front_end
        )

    def publishes(self, name: str) -> bool:
        """Whether a service has a port on the host."""
        return bool(self._services[name].get("ports"))

    def is_store(self, name: str) -> bool:
        """Whether a service is a database, a cache or a broker."""
        ports = self._ports_of(self._services[name])
        is_usual = ports and {*ports} <= {*STORE_PORTS.values()} - {9000}
        return bool(self._store_port(name) or _STORE_NAME.search(name) or is_usual)

    def is_worker(self, name: str) -> bool:
        """Whether a service only works in the background."""
        command = json.dumps(self._services[name].get("command"))
        is_named = _WORKER.search(name) or re.search(r"\b(worker|sidekiq|beat)\b(?!-)", command)
        return bool(is_named) and not (self.publishes(name) or self.is_store(name))

    def port(self, name: str) -> int | None:
        """Return the port on which a service most likely serves, or None."""
        service = self._services[name]
        if self.is_worker(name):
            return None
        routed = _OF_PROXY.findall(json.dumps(service.get("labels")))
        ports = [*map(int, routed), *self._ports_of(service)]
        if usual := self._store_port(name):
            return usual if usual in ports or not ports else ports[0]
        plain = [port for port in ports if port not in _OTHER_PORTS]
        return next(iter([port for port in plain if port in _HTTP_PORTS] or plain or ports), None)

    def in_order(self, names: Sequence[str], serving: str) -> list[str]:
        """Return the services in an order in which they can start, with `serving` late."""
        order: list[str] = []
        later = [name for name in names if name == serving or serving in self.needed(name)]
        for name in sorted(names, key=lambda name: (name in later, not self.is_store(name))):
            order += [each for each in (*self.needed(name), name) if each not in order]
        return [name for name in order if name in names]

    def _likelihood(self, name: str) -> tuple[bool, ...]:
        """A proxy or a front end is right only if the service behind it publishes no port."""
        service, words = self._services[name], self._words(name)
        is_proxy = _PROXY.search(words) is not None
        return (
            self.publishes(name) and "fpm" not in words,  # PHP-FPM does not speak HTTP
            not (is_proxy or _FRONT_END.search(name)),
            any(map(self.is_store, self.needed(name))),
            self._has_port(name),
            bool(self.needed(name)),
            is_proxy,
            _API.search(name) is not None,
            "build" in service,
        )

    def needed(self, name: str) -> list[str]:
        """Return all that a service depends on, each after its own dependencies."""
        seen = {name}

        def visit(service: str) -> Iterator[str]:
            for needed in self._services[service].get("depends_on") or ():
                if needed in self._services and needed not in seen:
                    seen.add(needed)
                    yield from visit(needed)
                    yield needed

        return [*visit(name)]

    def _has_port(self, name: str) -> bool:
        return any(self._services[name].get(key) for key in ("ports", "expose"))

    def _words(self, name: str) -> str:
        """Return the name of a service, and the last part of the name of its image."""
        image = str(self._services[name].get("image") or "")
        return f"{name} {image.rpartition('/')[2].partition(':')[0]}".lower()

    def _store_port(self, name: str) -> int | None:
        service = self._services[name]
        image = "" if "build" in service else str(service.get("image") or "").lower()
        command = json.dumps(service.get("command"))
        for word, port in STORE_PORTS.items():
            pattern = rf"(^|[/_-]){word}(ql|db|-?server|-stack|-ha)?($|[:/@_-])"
            if re.search(pattern, image) or name.rstrip("0123456789-_") == word:
                return port
            if re.match(rf"\W*{word}(-server|d)?\b", command):
                return port
        return None
