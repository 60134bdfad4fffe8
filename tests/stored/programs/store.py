"""store.py machine|service: the program of the fixtures. Its version is fixed, so an edit must keep the results of old commands."""

import sys

from raftd import machine

store = machine.Service("store") if sys.argv[1] == "service" else machine.Machine("store", version="1")


@store.command
def put(state, key, value, seconds=None):
    state[key] = value
    if seconds is not None:
        state.expire(key, seconds)
    return state.index


@store.command
def draw(state, key):
    state[key] = [state.random(), state.now]
    return state[key]


@store.command
def count(state, key):
    state[key] = state.get(key, 0) + 1
    return state[key]


@store.command
def remove(state, key):
    return state.pop(key)


@store.command
def reject(state, key):
    state[key] = "rejected"
    raise machine.Refused("the key is reserved")


@store.command
def defer(state, key, command, at):
    state.schedule(key, command, at=at)


@store.query
def dump(state, prefix):
    return dict(state.items(prefix))


store.run()
