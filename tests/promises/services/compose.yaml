# labrys test --system ./wallet.py --compose compose.yaml
# Compose starts the service here, so the variable BUG replaces --system-option bug=NAME.
# tests/containers/images.py builds the images. The Python image needs pg8000.
services:
  db:
    image: ${POSTGRES_IMAGE:?}
    environment:
      POSTGRES_HOST_AUTH_METHOD: trust
  redis:
    image: ${REDIS_IMAGE:?}
  app:
    image: ${PYTHON_IMAGE:?}
    command: [python3, /app/wallet_service.py, "${BUG:-none}", db, redis]
    volumes: [".:/app:ro"]
    dns: [127.0.0.1]  # The name of a dead container is not looked up outside.
    depends_on: [db, redis]
    deploy:
      replicas: 2
