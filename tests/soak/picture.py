"""Draws all series of a soak in one SVG: a row for each quantity, a column for each state machine, and a line for each node."""

from gauges import GAUGES, find_gauge
from plot import figure, text

COLOURS = {"node 1": "#2563eb", "node 2": "#d97706", "node 3": "#059669", "backups": "#9333ea"}
ALARM = "#dc2626"
MARGIN, TOP, WIDTH, HEIGHT, GAP = 70, 70, 520, 70, 34


def draw_panel(left, top, title, lines, rounds):
    """Returns the elements of one panel. `lines` are the series of one quantity in one cluster."""
    gauge = find_gauge(lines[0].name)
    peak = max(max(line.values) for line in lines) or 1
    rising = "".join(f"; {line.source} rises" for line in lines if line.rise)
    parts = [text(left, top - 5, f"{title} ({gauge.unit}){rising}", f'style="fill:{ALARM}"' if rising else ""),
             f'<rect x="{left + WIDTH / 2}" y="{top}" width="{WIDTH / 2}" height="{HEIGHT}" fill="{ALARM if rising else "#888"}" opacity=".1"/>',
             f'<rect class="g" x="{left}" y="{top}" width="{WIDTH}" height="{HEIGHT}" fill="none"/>',
             text(left - 4, top + 9, f"{peak * gauge.scale:,.5g}", 'text-anchor="end"'),
             text(left - 4, top + HEIGHT, "0", 'text-anchor="end"')]
    for line in lines:
        points = " ".join(f"{left + WIDTH * number / rounds:.1f},{top + HEIGHT * (1 - value / peak):.0f}"
                          for number, value in zip(line.rounds, line.values))
        parts.append(f'<polyline fill="none" stroke="{COLOURS[line.source]}" opacity=".7" points="{points}"/>')
    return parts


def draw_picture(title, series):
    machines = list(dict.fromkeys(line.machine for line in series))
    names = [*GAUGES, *sorted({line.name for line in series} - set(GAUGES))]
    rounds = max(line.rounds[-1] for line in series) or 1
    parts = [text(MARGIN, 20, title, 'class="t"')]
    parts += [text(MARGIN + 70 * number, 40, source, f'style="fill:{colour}"') for number, (source, colour) in enumerate(COLOURS.items())]
    for row, name in enumerate(names):
        for column, machine in enumerate(machines):
            lines = [line for line in series if (line.machine, line.name) == (machine, name)]
            if lines:
                parts += draw_panel(MARGIN + column * (MARGIN + WIDTH), TOP + row * (HEIGHT + GAP), f"{machine}: {name}", lines, rounds)
    return figure(len(machines) * (MARGIN + WIDTH) + 20, TOP + len(names) * (HEIGHT + GAP), parts)
