"""The schema of JUnit files."""

from pathlib import Path

import xmlschema

SCHEMA = xmlschema.XMLSchema10(Path(__file__).with_name("junit.xsd"))
