"""`labrys new --ci`: a job that tests a database every night, for GitHub or GitLab."""

import json
import os
import re
import shlex
import sys
from collections.abc import Collection, Iterator, Sequence
from contextlib import closing
from importlib.metadata import distributions
from pathlib import Path
from typing import Any, Final

import msgspec
from docker.errors import DockerException

from labrys.control.cli.new.ci import suite as _nightly_suite
from labrys.control.cli.new.ci.origins import Origin, origin_of, top_of
from labrys.control.cli.new.ci.programs import Programs, programs_for
from labrys.control.cli.new.ci.python_packages import INDEX_VARIABLE, REQUIREMENTS, packages_for
from labrys.control.cli.new.ci.sources import Sources
from labrys.control.cli.new.ci.trial import try_out
from labrys.control.environments.backends import AUTO, DOCKER, NETNS
from labrys.control.environments.docker import engine
from labrys.control.errors import UsageError
from labrys.control.scenario.scenario import Scenario
from labrys.control.spec.compose.file import cluster_of
from labrys.control.spec.compose.model import files_of
from labrys.control.spec.project import secret_options
from labrys.control.spec.spec import Spec
from labrys.control.store.provenance.record import read_at_load
from labrys.control.systems.registry import find_system, required_drivers
from labrys.control.systems.roles.stack import images_of
from labrys.control.systems.user_code import file_names

_GITHUB: Final = """\
# Tests the system every night. To reproduce a bug, unpack the artifact's runs.tar.gz in a
# checkout of the same commit, and run the command from the job's summary.
{notes}name: labrys
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  labrys:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
{defaults}    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          submodules: true
      - uses: actions/setup-python@83679a892e2d95755f2dac6acb0bfd1e9ac5d548 # v6.1.0
        with:
          python-version: "{python}"
      - name: Earlier nights, to tell new bugs from old ones
        uses: actions/cache/restore@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: |
            {inside}runs/suites/*/*Z-*/summary.json
            {inside}runs/suites/*/owed.json
          key: labrys-${{{{ github.run_id }}}}-${{{{ github.run_attempt }}}}
          restore-keys: labrys-
{steps}
      - name: Keep this night for the next
        if: always()
        uses: actions/cache/save@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: |
            {inside}runs/suites/*/*Z-*/summary.json
            {inside}runs/suites/*/owed.json
          key: labrys-${{{{ github.run_id }}}}-${{{{ github.run_attempt }}}}
      - name: Pack the runs, because the upload rejects some file names
        if: always()
        run: tar --ignore-failed-read -czf runs.tar.gz runs
      - name: Keep runs, reports and junit.xml
        if: always()
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: runs-${{{{ github.run_attempt }}}}
          path: {inside}runs.tar.gz
"""
_GITLAB: Final = """\
# Tests the system in scheduled pipelines. To repeat a bug, unpack the artifacts in a checkout of
# the same commit, and use the command at the end of the log.
{notes}{runner}labrys:
  image: python:{python}
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  cache: # earlier nights, to tell new bugs from old ones
    key: labrys
    when: always
    paths:
      - {inside}runs/suites/*/*Z-*/summary.json
      - {inside}runs/suites/*/owed.json
  script:
    - python3 -m venv --clear "$PWD.venv" && . "$PWD.venv/bin/activate"
{steps}
  artifacts:
    when: always
    paths: [{inside}runs/]
    reports:
      junit: {inside}runs/suites/*/*Z-*/junit.xml
      annotations: {inside}runs/suites/*/*Z-*/annotations.json
"""
FILES: Final = {
    "github": (Path(".github/workflows/labrys.yaml"), _GITHUB),
    "gitlab": (Path(".gitlab-ci.yml"), _GITLAB),
}
_STEP: Final = {"github": "      - run: ", "gitlab": "    - "}
_SEED: Final = {"github": "$GITHUB_RUN_NUMBER", "gitlab": "$CI_PIPELINE_IID"}
_SET_IT: Final = {"github": "the repository's secrets", "gitlab": "the project's CI/CD variables"}
_DEFAULTS: Final = "    defaults:\n      run:\n        working-directory: {folder}\n"
_OWN_INDEX: Final = f'--index-url "${{{INDEX_VARIABLE}:?set it to the index with your packages}}"'
_OF_INSTALLING: Final = ("LABRYS_SOURCE", INDEX_VARIABLE)
_PLAIN_FOLDER: Final = re.compile(r"[\w.][\w .+@()/-]*")
"""These characters mean nothing in YAML, in a pattern of paths, or in a CI expression."""
_APT: Final = {"github": "sudo apt-get", "gitlab": "apt-get"}
_ALLOW_NAMESPACES: Final = {
    "github": "sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0",
    "gitlab": "(apt-get update && apt-get install --yes iproute2 iptables)",
}
_RUNNER_FOR_NAMESPACES: Final = """\
# The nodes are network namespaces, which a runner allows with `privileged = true`, or with the
# security options that `labrys doctor netns` names.
"""
_RUNNER_FOR_SIMULATION: Final = """\
# Simulated programs need private mounts and fixed addresses, which a runner allows with
# `privileged = true` or with the shell executor.
"""
_RUNNER_FOR_DOCKER: Final = """\
# Clients connect to the containers, so Docker has to be on the machine of the job: choose a runner
# with the shell executor, using `tags`. The docker:dind service does not work.
"""
_ENV_FILE: Final = re.compile(r"[\w./-]*\.env\b[\w.-]*")
_BUILD: Final = "If your program needs a build, put its steps here, for example:"
_EFFORT: Final = "--time-budget 45m --shrink 10m"
_UNKNOWN: Final = Origin(
    "${LABRYS_SOURCE:?set it to the git URL or a wheel of labrys}",
    "cannot find the source that labrys was installed from. In the CI job, set LABRYS_SOURCE to "
    "the git URL of labrys or to a wheel; the name `labrys` on PyPI does not belong to this "
    "project",
)


class _Needs(msgspec.Struct, frozen=True):
    """What has to be done before a suite can run in a fresh clone."""

    packages: Sequence[Origin]
    has_requirements: bool = False
    programs: Programs = msgspec.field(default_factory=Programs)
    namespaces: bool = True
    simulation: bool = False
    docker: bool = False
    images: Sequence[str] = ()
    """Those to build from the project's Dockerfile."""
    doubts: Sequence[str] = ()
    variables: Sequence[str] = ()
    has_own_index: bool = False
    folder: str = "."
    """The project, relative to the top of its repository."""


def job(service: str, system: str | None) -> tuple[Path, str]:
    """Return the path and the text of the job for `github` or `gitlab`.

    It runs the suite that `labrys new --ci` writes for a system without drivers and containers.
    """
    return job_with(service, _nightly_suite.path_of(system), _Needs([_labrys()]))


def source() -> str:
    """Return what pip installs to get this labrys: never its name, which is not ours on PyPI."""
    return _labrys().requirement


def place_of(service: str, project: Path) -> Path:
    """Return where the service looks for the job of a project. Raises UsageError."""
    top = top_of(project)
    if not _PLAIN_FOLDER.fullmatch(folder := os.path.relpath(project.resolve(), top)):
        raise UsageError(
            f"a CI job cannot name the folder {folder!r} in its paths; rename it, or run this "
            "command at the top of the repository"
        )
    return (project if folder == "." else Path(os.path.relpath(top))) / FILES[service][0]


def about_variables(service: str, names: Sequence[str]) -> str:
    it = "it" if len(names) == 1 else "them"
    return f"reads {', '.join(names)} from the environment; add {it} to {_SET_IT[service]}"


def needs_of(specs: Sequence[Spec], given: Collection[str], read: Collection[str]) -> _Needs:
    """Return what these tests need in the project of the current folder.

    The user has set the variables `given`, and loading the tests has `read` some variables.
    """
    files = _python_files(specs)
    drivers = {driver for spec in specs for driver in required_drivers(spec.system)}
    trial, sources = try_out(specs), Sources(files)
    composed = sorted({file for spec in specs for file in files_of(spec.compose)})
    started = {str((s.compose, s.services, s.without)): s for s in specs if s.compose}.values()
    named = [*files, *composed, *(file for spec in started for file in _files_of_services(spec))]
    loaded = {file for spec in specs for file in read_at_load(spec)}
    used = {Path(os.path.realpath(file)) for file in (*named, *filter(os.path.isfile, loaded))}
    python = packages_for(
        used | trial.files | Sources(_python_files(trial.failed)).likely_programs(),
        drivers | sources.imported | (sources.likely_modules() if trial.doubts else set()),
    )
    packages = [_labrys(), *python.origins]
    programs = programs_for(python.other_files)
    images = sorted({image for spec in specs for image in images_of(find_system(spec.system))})
    built = [image for image in images if Path("Dockerfile").is_file() and _is_built_here(image)]
    binaries = {
        spec.system_options["bin"]: None for spec in specs if find_system(spec.system)._speaks_lines
    }
    backends = [NETNS if spec.env == AUTO else Scenario(spec).backend for spec in specs]
    variables = {
        *read,
        *trial.variables,
        *sources.likely_variables(),
        *(name for file in composed for name in _variables_in(file)),
        *secret_options.VARIABLE.findall(repr([*map(secret_options.without_secrets, specs)])),
    }
    return _Needs(
        packages,
        variables=sorted(variables.intersection(given)),
        has_own_index=python.needs_own_index,
        folder=os.path.relpath(Path.cwd(), top_of(Path())),
        has_requirements=REQUIREMENTS.is_file(),
        programs=programs,
        namespaces=any(backend.uses_namespaces for backend in backends),
        simulation=any(backend.is_simulated and backend.runs_programs for backend in backends),
        docker=any(backend.uses_docker or backend.simulates_containers for backend in backends),
        images=built,
        doubts=[
            *(package.doubt for package in packages if package.doubt),
            *trial.doubts,
            *python.doubts,
            *programs.doubts,
            *_doubts_about_docker(
                specs, [*programs.debian, *(each.requirement for each in python.origins)]
            ),
            *(
                f"add a step to the CI job that pulls or builds {image}"
                for image in images
                if image not in built
            ),
            *(
                f"add a step to the CI job that builds {each} or installs its runtime"
                for each in binaries
            ),
            *(doubt for file in composed for doubt in _doubts_about(file)),
            *dict.fromkeys(doubt for spec in started for doubt in _doubts_about_images(spec)),
        ],
    )


def _doubts_about_docker(specs: Sequence[Spec], installed: Sequence[str]) -> Iterator[str]:
    """Yield a warning if nodes may use what the job installs only outside their containers."""
    own = (spec for spec in specs if file_names.is_file(spec.system) and spec.env != AUTO)
    if installed and any(Scenario(spec).backend is DOCKER for spec in own):
        yield (
            f"the test uses {', '.join(installed)}, but nodes in Docker have only what `install` "
            "uploads; if they need more, change `docker` to `netns` in the suite"
        )


def _python_files(specs: Sequence[Spec]) -> list[Path]:
    names = sorted({name for spec in specs for name in (spec.system, spec.workload)})
    return [Path(file_names.split(name)[0]) for name in names if file_names.is_file(name)]


def _files_of_services(spec: Spec) -> Iterator[Path]:
    """Yield the environment files of a compose project, and what its services build and mount."""
    files = files_of(spec.compose)
    folder = files[0].parent
    yield folder / ".env"
    for file in files:  # The model that compose prints no longer names them.
        yield from (folder / name for name in _ENV_FILE.findall(file.read_text(errors="replace")))
    for service in _services(spec):
        if build := service.get("build"):
            yield folder / str(build.get("context", ".") if isinstance(build, dict) else build)
        for volume in service.get("volumes") or ():
            source = volume.get("source") if isinstance(volume, dict) else str(volume).split(":")[0]
            if str(source).startswith((".", "/", "~")):  # Any other source names a volume.
                yield folder / os.path.expanduser(str(source))


def _services(spec: Spec) -> list[dict[str, Any]]:
    cluster = cluster_of(spec)
    return [*cluster.model["services"].values()] if cluster and cluster.model else []


def _variables_in(compose: Path) -> set[str]:
    return {*re.findall(r"\$\{?(\w+)", compose.read_text(errors="replace").replace("$$", ""))}


def _doubts_about(compose: Path) -> Iterator[str]:
    """Yield what a compose file takes from this machine. No value is told: it may be a secret."""
    for variable in sorted(_variables_in(compose) & os.environ.keys()):
        yield f"{compose.name} takes {variable} from your environment; set it in the job"


def _doubts_about_images(spec: Spec) -> Iterator[str]:
    services = _services(spec)
    built = {each.get("image") for each in services if "build" in each}
    for image in sorted({each["image"] for each in services if "image" in each} - built):
        if _is_built_here(image):
            yield (
                f"{image} is only on this machine; add a `build` section to its compose service, "
                "or push the image to a registry"
            )


def _labrys() -> Origin:
    # In a checkout the first may be what the build has left there, which names no origin.
    origins = (origin_of(package, Path()) for package in distributions(name="labrys"))
    return next(filter(None, origins), _UNKNOWN)


def _is_built_here(image: str) -> bool:
    """Whether Docker has this image, and not from a registry."""
    if engine.obstacle() is not None:
        return False
    try:
        with closing(engine.connect()) as client:
            return not client.images.get(image).attrs.get("RepoDigests")
    except (DockerException, OSError):
        return False


def job_with(service: str, suite: Path, needs: _Needs) -> tuple[Path, str]:
    path, text = FILES[service]
    runner = _RUNNER_FOR_NAMESPACES * needs.namespaces + _RUNNER_FOR_SIMULATION * needs.simulation
    inside = "" if needs.folder == "." else f"{needs.folder}/"
    notes = [f"The job and the commands that it prints run in {inside}."] if inside else []
    notes += [f"The test {about_variables(service, needs.variables)}."] if needs.variables else []
    steps = [
        _step(service, [each], [name for name in _OF_INSTALLING if f"${{{name}:" in each])
        for each in _steps(service, needs)
    ]
    # GitHub passes a missing secret as an empty string, which would replace the test's default.
    unset = [f'[ -n "${name}" ] || unset {name}' for name in needs.variables if service == "github"]
    command = f'labrys suite {suite} {_EFFORT} --seed "{_SEED[service]}"'
    command = _path_with(needs.programs.folders) + command
    indent, _, step = _STEP[service].partition("-")
    build = [f"{indent}# {_BUILD}", f"{indent}# -{step}make"]
    return path, text.format(
        python=f"{sys.version_info.major}.{sys.version_info.minor}",
        notes="".join(f"# {note}\n" for note in notes),
        runner=runner + _RUNNER_FOR_DOCKER * needs.docker,
        inside=inside,
        defaults=_DEFAULTS.format(folder=inside) if inside else "",
        steps="\n".join([*steps, *build, _step(service, [*unset, command], needs.variables)]),
    )


def _step(service: str, commands: Sequence[str], secrets: Sequence[str]) -> str:
    """Return a step in YAML. On GitHub, a step gets only the secrets that it names."""
    script = _in_yaml(commands[0]) if len(commands) == 1 else "\n          ".join(["|", *commands])
    lines = [_STEP[service] + script]
    if secrets and service == "github":
        lines.append("        env:")
        lines += [f"          {name}: ${{{{ secrets.{name} }}}}" for name in secrets]
    return "\n".join(lines)


def _path_with(folders: Sequence[str]) -> str:
    """Return the shell assignment that adds these folders to the PATH of a command."""
    words = (
        "*".join(map(shlex.quote, each.split("*")))
        if os.path.isabs(each)
        else f'"$PWD"/{shlex.quote(each)}'
        for each in folders
    )
    return f"""PATH="$PATH$(printf ':%s' {" ".join(words)})" """ if folders else ""


def _steps(service: str, needs: _Needs) -> Iterator[str]:
    words = [
        f'"{package.requirement}"' if package is _UNKNOWN else shlex.quote(package.requirement)
        for package in needs.packages
    ]
    if needs.folder != "." and service == "gitlab":
        yield f"cd {shlex.quote(needs.folder)}"
    if needs.programs.debian or needs.programs.downloads_debian:
        yield f"{_APT[service]} update"
    if needs.programs.debian:
        yield f"{_APT[service]} install --yes {' '.join(needs.programs.debian)}"
    # First, so that a `labrys` among the requirements is there already, and not looked up.
    public, own = (words[:1], words[1:]) if needs.has_own_index else (words, [])
    yield f"pip install {' '.join(public)}"
    install = f"pip install {_OWN_INDEX}" if needs.has_own_index else "pip install"
    if own:
        yield f"{install} {' '.join(own)}"
    if needs.has_requirements:
        yield f"{install} -r {REQUIREMENTS}"
    if needs.namespaces:
        yield f"labrys doctor --quiet netns || {_ALLOW_NAMESPACES[service]}"
    elif needs.simulation and service == "github":
        yield f"unshare --user --map-root-user --mount true || {_ALLOW_NAMESPACES[service]}"
    for image in needs.images:
        yield f"docker build --tag {shlex.quote(image)} ."


def _in_yaml(command: str) -> str:
    is_plain = command.isprintable() and ": " not in command and " #" not in command
    return command if is_plain and not command.endswith(":") else json.dumps(command)
