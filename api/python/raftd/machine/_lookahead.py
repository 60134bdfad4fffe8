"""Guesses the keys that the next commands will read, so that they share one round trip. A wrong guess only costs time."""

from typing import Any

WINDOW_COMMANDS = 64
GUESSES_PER_WINDOW = 4
MAX_ARGUMENT_LENGTH = 256


class Lookahead:
    def __init__(self, commands: list[Any]) -> None:
        self.position = 0  # Of the running command.
        self._commands = commands
        self._guesses_left = GUESSES_PER_WINDOW * (1 + len(commands) // WINDOW_COMMANDS)

    def guess_keys(self, key: str) -> list[str]:
        """Finds an argument of the running command in its key, and substitutes that of each following command."""
        following = self._commands[self.position + 1:self.position + WINDOW_COMMANDS]
        if not following or not self._guesses_left:
            return []
        self._guesses_left -= 1
        command = self._commands[self.position]
        names = {text: name for name in command if (text := _format_argument(command, name)) and text in key}
        if not names:
            return []
        longest = max(names, key=len)
        prefix, _, suffix = key.rpartition(longest)
        return [prefix + text + suffix for other in following if (text := _format_argument(other, names[longest]))]


def _format_argument(command: object, name: str) -> str:
    """Returns an argument as a part of a key, or "" if it is unlikely to be one."""
    value = command.get(name) if isinstance(command, dict) else None
    text = str(value) if type(value) in (str, int) else ""
    return text if len(text) <= MAX_ARGUMENT_LENGTH and text.isprintable() else ""
