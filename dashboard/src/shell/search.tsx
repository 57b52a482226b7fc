// The search dialog. An id jumps to its job or task, and a word finds screens, jobs and everything with a name.
// A caller's id, a tenant or the value of a label finds its jobs, however old they are.

import { useRouter } from "@tanstack/react-router";
import { useEffect, useState } from "react";
import type { JobView } from "../../../src/client/index.ts";
import { jobTitle } from "../../../src/display/shown-command.ts";
import { anyLabel, isTerm } from "../../../src/protocol/filter-fields.ts";
import { jobLimits } from "../../../src/protocol/limits/jobs.ts";
import { servicesQueue } from "../../../src/protocol/model/services.ts";
import { labelText, plural, shortId } from "../../../src/text/format.ts";
import { client } from "../api/client.ts";
import { usePointInTime } from "../api/point-in-time.ts";
import { useRead } from "../api/reads.ts";
import { Dialog } from "../ui/dialog.tsx";
import { shownState } from "../ui/states.tsx";
import { callerFilters, givenId } from "./caller-search.ts";
import { useNamedHits, type Hit } from "./named-hits.ts";

const hitsMax = 12;
const noHits =
  "Nothing has this name, and no caller’s id, tenant or label has exactly this value. Skein’s own ids need at least 4 hex digits.";
const idPattern = /^([0-9a-f]{4,16})(?:\/(\d{1,9}))?$/;
const screens: readonly Hit[] = [
  { to: "/", kind: "screen", text: "Overview" },
  ...[
    "Jobs",
    "Apps",
    "Schedules",
    "Services",
    "Workers",
    "Queues",
    "Data",
    "Masters",
    "Events",
    "Incidents",
  ].map((text) => ({
    to: `/${text.toLowerCase()}`,
    kind: "screen",
    text,
  })),
];

export function SearchDialog(props: { readonly open: boolean; readonly onClose: () => void }) {
  return (
    <Dialog title="Search" {...props}>
      <Search onClose={props.onClose} />
    </Dialog>
  );
}

function Search({ onClose }: { readonly onClose: () => void }) {
  const [text, setText] = useState("");
  const [at, setAt] = useState(0);
  const router = useRouter();
  const pointInTime = usePointInTime();
  const [isEntered, setEntered] = useState(false);
  const { all, isSearching } = useHits(text.trim());
  const hits = all.slice(0, hitsMax);
  const go = (hit: Hit | undefined) => {
    if (!hit) return;
    onClose();
    const kept = pointInTime
      ? `${hit.to.includes("?") ? "&" : "?"}at=${encodeURIComponent(pointInTime.at)}`
      : "";
    router.history.push(hit.to + kept);
  };
  // Enter may come before the master has responded. The first hit is not the best one yet, unless it is a screen.
  const mustWait = isSearching && at === 0 && hits[0]?.kind !== "screen";
  useEffect(() => {
    if (!isEntered || mustWait) return;
    setEntered(false);
    go(hits[at]);
  });
  return (
    <div
      className="search"
      onKeyDown={(event) => {
        const by = { ArrowDown: 1, ArrowUp: -1 }[event.key];
        if (event.key === "Enter") setEntered(true);
        if (by === undefined) return;
        event.preventDefault();
        setAt((at + by + hits.length) % Math.max(1, hits.length));
      }}
    >
      <input
        type="search"
        role="combobox"
        aria-label="Job or task id, caller’s id, tenant, name, or label value"
        aria-expanded="true"
        aria-controls="hits"
        aria-activedescendant={hits[at] ? `hit-${at}` : undefined}
        placeholder="4f2a91c0/17, a caller’s id, a tenant, a label’s value, a worker …"
        value={text}
        onChange={(event) => {
          setText(event.target.value);
          setAt(0);
          setEntered(false);
        }}
      />
      <ul id="hits" role="listbox" aria-label="Found">
        {hits.map((hit, index) => (
          <li
            key={`${hit.kind} ${hit.to} ${hit.text}`}
            id={`hit-${index}`}
            role="option"
            aria-selected={index === at}
            onMouseDown={() => go(hit)}
          >
            <bdi dir="auto">{hit.text}</bdi> <span className="dim">{hit.kind}</span>
          </li>
        ))}
      </ul>
      {hits.length === 0 ? <p className="dim">{isSearching ? "Searching …" : noHits}</p> : null}
    </div>
  );
}

function useHits(text: string): { readonly all: Hit[]; readonly isSearching: boolean } {
  const jobs = useRead({
    key: ["jobs to search"],
    ask: (options) => client.jobs({ limit: 200 }, options),
  });
  const isSettled = useSettled(text);
  const labelled = useLabelled(text, isSettled);
  const things = useNamedHits(text, isSettled);
  const called = useCalled(text, things.tasks, isSettled && things.knowsTasks);
  const tenant = useTenant(text, isSettled);
  const id = idPattern.exec(text);
  const task = id?.[2];
  const jump: Hit[] = id
    ? [
        task === undefined
          ? { to: `/jobs/${id[1]}`, kind: "job with this id", text }
          : { to: `/jobs/${id[1]}/${task}`, kind: "task with this id", text },
      ]
    : [];
  const all: Hit[] = [
    ...screens,
    ...things.hits,
    ...(jobs.data?.items ?? []).map((job) => ({
      to: `/jobs/${job.id}`,
      kind: job.queue === servicesQueue ? "service version" : `job, ${shownState(job)}`,
      text: jobText(job),
    })),
  ];
  const wanted = text.toLowerCase();
  const isExact = (hit: Hit) => Number(hit.text.toLowerCase() === wanted);
  // A short name, such as an incident's number, is part of many others.
  const named = all
    .filter((hit) => hit.text.toLowerCase().includes(wanted))
    .toSorted((a, b) => isExact(b) - isExact(a));
  const tagged = [...(tenant ?? []), ...(labelled ?? [])];
  const found = { jump, named, labelled: tagged, called: called ?? [] };
  const isSearching = !labelled || !called || !tenant || things.isLoading;
  return { all: ranked(text, found), isSearching };
}

interface Found {
  readonly jump: readonly Hit[];
  readonly named: readonly Hit[];
  readonly labelled: readonly Hit[];
  readonly called: readonly Hit[];
}

function ranked(text: string, { jump, named, labelled, called }: Found): Hit[] {
  const others = named.filter((hit) => !called.some(({ to }) => to === hit.to));
  // A short number, such as that of an order, only looks like an id.
  const first = text.length < 8 ? [...labelled, ...jump] : [...jump, ...labelled];
  if (jump.length > 0) {
    const exact = others.filter((hit) => hit.text === text);
    return [...called, ...exact, ...first, ...others.filter((hit) => !exact.includes(hit))];
  }
  // A screen, worker or queue keeps its position when the labels come.
  return [...[...called, ...others].slice(0, hitsMax - labelled.length), ...labelled];
}

function jobText(job: JobView): string {
  return [jobTitle(job), givenId(job), shortId(job.id)].filter(Boolean).join(" ");
}

const labelledMax = 5;
const typingMs = 150;

/** Whether the user has paused after typing this text. */
function useSettled(text: string): boolean {
  const [settled, setSettled] = useState("");
  useEffect(() => {
    const timer = setTimeout(() => setSettled(text), typingMs);
    return () => clearTimeout(timer);
  }, [text]);
  return settled === text;
}

/** The jobs that have this caller's id, whatever their task. It is undefined until the master has responded. */
function useCalled(text: string, tasks: readonly string[], isSettled: boolean): Hit[] | undefined {
  const filters = callerFilters(text, tasks);
  const { data, error } = useRead({
    key: ["jobs by caller", filters],
    enabled: text !== "" && isSettled,
    ask: (options) =>
      Promise.all(filters.map((filter) => client.jobs({ filter, limit: labelledMax }, options))),
  });
  if (text === "") return [];
  // The list shows the error.
  if (!data) return error ? [listOf(text, "jobs with this caller’s id", "callerId")] : undefined;
  const [exact] = data;
  const hits = data
    .flatMap(({ items }) => items)
    .slice(0, labelledMax)
    .map((job) => ({
      to: `/jobs/${job.id}`,
      kind: `job with this caller’s id, ${shownState(job)}`,
      text: jobText(job),
    }));
  if (!exact || exact.total <= labelledMax) return hits;
  const kind = `${plural(exact.total, "job")} with this caller’s id`;
  return [listOf(text, kind, "callerId"), ...hits];
}

/** A link to the jobs of this tenant, if it has any. It is undefined until the master has responded. */
function useTenant(text: string, isSettled: boolean): Hit[] | undefined {
  const { data, error } = useRead({
    key: ["jobs by tenant", text],
    enabled: text !== "" && isSettled,
    ask: (options) => client.jobs({ filter: isTerm("tenant", text), limit: 1 }, options),
  });
  if (text === "" || data?.total === 0) return [];
  if (!data) return error ? [listOf(text, "jobs of this tenant", "tenant")] : undefined;
  return [listOf(text, `${plural(data.total, "job")} of this tenant`, "tenant")];
}

/** The jobs that have a label with this value. It is undefined until the master has responded. */
function useLabelled(text: string, isSettled: boolean): Hit[] | undefined {
  const mayBeValue = text !== "" && text.length <= jobLimits.labelCharsMax;
  const { data, error } = useRead({
    key: ["jobs by value", text],
    enabled: mayBeValue && isSettled,
    ask: (options) => client.jobs({ filter: isTerm(anyLabel, text), limit: labelledMax }, options),
  });
  if (!mayBeValue) return [];
  if (!data) return error ? [listOf(text, "jobs with this label value")] : undefined;
  const hits = data.items.map((job) => {
    const { id, labels } = job;
    const found = Object.fromEntries(Object.entries(labels).filter(([, value]) => value === text));
    const title = `${jobTitle(job)} ${shortId(id)}`;
    return {
      to: `/jobs/${id}`,
      kind: `job with this label, ${shownState(job)}`,
      text: `${labelText(found)} · ${title}`,
    };
  });
  return data.total > 1
    ? [listOf(text, `${plural(data.total, "job")} with this label value`), ...hits]
    : hits;
}

function listOf(value: string, kind: string, field = anyLabel): Hit {
  return { to: `/jobs?filter=${encodeURIComponent(isTerm(field, value))}`, kind, text: value };
}
