"""The checker for Kafka-style logs, with producers, consumers and transactions."""
