/** The summary of a run in the inspector: each line links to its time. */
import type { AppApi } from "../app/app-api.ts";
import type { Loaded } from "../app/loaded.ts";
import { titleOf } from "../model/words/describe.ts";
import { formatCount, formatDuration, formatTime } from "../model/format.ts";
import { Kind } from "../model/kinds.ts";
import { isFailure, isNodeLog } from "../model/module-events.ts";
import { type Episode, longestFirst, meetingText, peakText } from "../model/story.ts";
import { statusText } from "../model/timeline.ts";
import { nodeName } from "../model/trace.ts";
import { type Child, h } from "./dom.ts";
import { linkItem } from "./widgets.ts";

const episodesListed = 3;
const faultsListed = 2;
const notesListed = 5;

interface Line {
  readonly t: number;
  readonly text: string;
  readonly show: () => void;
}

export function storyList(loaded: Loaded, app: AppApi): Child[] {
  const { trace, index } = loaded;
  const { story, module, timeline } = index;
  const ofEvent = (event: number, text = titleOf(trace, event)): Line => ({
    t: trace.t[event] as number,
    text,
    show: () => app.selectHere({ type: "event", event }),
  });
  // The view Log has room for the lines of the nodes' own logs.
  const notes = module.notes.filter((event) => !isNodeLog(trace, event));
  const lines = [
    ...story
      .toSorted(longestFirst)
      .slice(0, episodesListed)
      .flatMap((episode) => linesOf(loaded, episode, app)),
    ...timeline.spans
      .filter(({ to }) => to === Infinity)
      .slice(0, episodesListed)
      .map(({ n, status, from }) => ({
        t: from,
        text: `${nodeName(trace, n)} ${statusText[status]}, to the end`,
        show: () => app.moveTo(from),
      })),
    ...timeline.bands
      .filter(({ sickness }) => sickness !== null)
      .toSorted(longestFirst)
      .slice(0, episodesListed)
      .map(({ from, to, text }) => ({
        t: from,
        text: `${text}, ${lengthText(from, to)}`,
        show: () => app.moveTo(from),
      })),
    ...notes.slice(0, notesListed).map((event) => ofEvent(event)),
  ];
  const calls =
    trace.header.module === "none"
      ? []
      : index.markEvents.filter((i) => trace.kind[i] === Kind.call);
  if (calls.length > 0) {
    const failed = index.markEvents.filter(
      (i) => trace.kind[i] === Kind.answer && isFailure(trace, i),
    );
    lines.push(
      ofEvent(calls[0] as number, `the first of ${formatCount(calls.length)} calls by clients`),
    );
    if (failed.length > 0)
      lines.push(
        ofEvent(failed[0] as number, `the first of ${formatCount(failed.length)} failed calls`),
      );
  }
  if (lines.length === 0) return [];
  const more = (count: number, what: string): Child =>
    count > 0
      ? h("p", { class: "hint" }, `And ${formatCount(count)} ${what}${count === 1 ? "" : "s"}.`)
      : null;
  return [
    h(
      "ul",
      { class: "links story-list", "aria-label": "What happened" },
      ...lines
        .sort((a, b) => a.t - b.t)
        .map(({ t, text, show }) => linkItem(text, formatTime(t), show)),
    ),
    more(story.length - episodesListed, "shorter disturbance"),
    more(notes.length - notesListed, "later note"),
  ];
}

function lengthText(from: number, to: number): string {
  return to === Infinity ? "to the end" : `for ${formatDuration(to - from)}`;
}

function linesOf({ trace, end }: Loaded, episode: Episode, app: AppApi): Line[] {
  const { from, to, faults, peak, metAt } = episode;
  const line = (t: number, text: string, start: number, stop: number): Line => ({
    t,
    text,
    show() {
      const air = Math.max(5000, (stop - start) * 0.1);
      app.zoom(start - air, stop + air);
      app.moveTo(t);
    },
  });
  const others = faults.length > faultsListed ? `, and ${faults.length - faultsListed} more` : "";
  const last = Math.min(end, metAt ?? to);
  const lines = [
    line(
      from,
      `${faults.slice(0, faultsListed).join("; ")}${others}, ${lengthText(from, to)}`,
      from,
      last,
    ),
  ];
  if (peak !== null)
    lines.push(line(peak.t, `${nodeName(trace, peak.n)} ${peakText(peak.versions)}`, from, last));
  const meeting = meetingText(episode);
  if (meeting !== null)
    lines.push(
      line(last, metAt === Infinity ? `some node has ${meeting}` : `all have ${meeting}`, to, last),
    );
  return lines;
}
