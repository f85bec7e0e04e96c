"""POST /users/NAME creates a user with a group, and GET /users/NAME lists the user's groups."""

from django.contrib.auth.models import Group, User
from django.http import HttpRequest, JsonResponse
from django.urls import path


def health(request: HttpRequest) -> JsonResponse:
    return JsonResponse(User.objects.exists(), safe=False)


def user(request: HttpRequest, name: str) -> JsonResponse:
    if request.method == "POST":
        User.objects.create(username=name).groups.add(Group.objects.create(name=name))
    groups = Group.objects.filter(user__username=name)
    return JsonResponse([group.name for group in groups], safe=False)


urlpatterns = [path("health", health), path("users/<name>", user)]
