// The search dialog. An id jumps to its job or task, and a word finds screens, services, jobs, workers and queues.
// The value of a label finds its jobs, however old they are.

import { useRouter } from "@tanstack/react-router";
import { useEffect, useState } from "react";
import { jobTitle } from "../../../src/protocol/command-line.ts";
import { anyLabel, isTerm } from "../../../src/protocol/filter-fields.ts";
import { limits } from "../../../src/protocol/limits.ts";
import { servicesQueue } from "../../../src/protocol/model.ts";
import { labelText, plural, shortId } from "../../../src/protocol/text.ts";
import { client } from "../api/client.ts";
import { useMoment } from "../api/moment.ts";
import { useQueues, useWorkers } from "../api/queries.ts";
import { useRead } from "../api/reads.ts";
import { useServices } from "../api/services.ts";
import { Dialog } from "../ui/dialog.tsx";

interface Hit {
  readonly to: string;
  readonly kind: string;
  readonly text: string;
}

const hitsMax = 12;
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
  const moment = useMoment();
  const hits = useHits(text.trim()).slice(0, hitsMax);
  const go = (hit: Hit | undefined) => {
    if (!hit) return;
    onClose();
    const kept = moment
      ? `${hit.to.includes("?") ? "&" : "?"}at=${encodeURIComponent(moment.at)}`
      : "";
    router.history.push(hit.to + kept);
  };
  return (
    <div
      className="search"
      onKeyDown={(event) => {
        const by = { ArrowDown: 1, ArrowUp: -1 }[event.key];
        if (event.key === "Enter") go(hits[at]);
        if (by === undefined) return;
        event.preventDefault();
        setAt((at + by + hits.length) % Math.max(1, hits.length));
      }}
    >
      <input
        type="search"
        role="combobox"
        aria-label="Job or task id, name, or label value"
        aria-expanded="true"
        aria-controls="hits"
        aria-activedescendant={hits[at] ? `hit-${at}` : undefined}
        placeholder="4f2a91c0, 4f2a91c0/17, a label’s value, a service, a worker …"
        value={text}
        onChange={(event) => {
          setText(event.target.value);
          setAt(0);
        }}
      />
      <ul id="hits" role="listbox" aria-label="Found">
        {hits.map((hit, index) => (
          <li
            key={`${hit.kind} ${hit.to}`}
            id={`hit-${index}`}
            role="option"
            aria-selected={index === at}
            onMouseDown={() => go(hit)}
          >
            <bdi dir="auto">{hit.text}</bdi> <span className="dim">{hit.kind}</span>
          </li>
        ))}
      </ul>
      {hits.length === 0 ? (
        <p className="dim">
          Nothing has this name, and no label has exactly this value. An id needs at least 4 hex
          digits.
        </p>
      ) : null}
    </div>
  );
}

function useHits(text: string): Hit[] {
  const workers = useWorkers().data?.items ?? [];
  const queues = useQueues().data?.items.filter(({ name }) => name !== servicesQueue) ?? [];
  const services = useServices().data?.items ?? [];
  const jobs = useRead({
    key: ["jobs to search"],
    ask: (options) => client.jobs({ limit: 200 }, options),
  });
  const labelled = useLabelled(text);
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
    ...services.map(({ name, state, routes, functions }) => ({
      to: `/services/${name}`,
      kind: `service, ${state}`,
      text: [name, ...routes, ...functions.filter((one) => one !== name)].join(" "),
    })),
    ...(jobs.data?.items ?? []).map((job) => ({
      to: `/jobs/${job.id}`,
      kind: job.queue === servicesQueue ? "service version" : `job, ${job.state}`,
      text: `${jobTitle(job)} ${shortId(job.id)}`,
    })),
    ...workers.map((one) => ({
      to: `/workers/${one.id}`,
      kind: `worker, ${one.state}`,
      text: one.id,
    })),
    ...queues.map((one) => ({
      to: `/jobs?filter=${encodeURIComponent(isTerm("queue", one.name))}`,
      kind: "queue",
      text: one.name,
    })),
  ];
  const wanted = text.toLowerCase();
  const named = all.filter((hit) => hit.text.toLowerCase().includes(wanted));
  // Enter may come before the answer, and then leads to the list.
  if (!labelled) return [...jump, ...named, listOf(text, "jobs with this label value")];
  // A short number, such as that of an order, only looks like an id.
  const first = text.length < 8 ? [...labelled, ...jump] : [...jump, ...labelled];
  // A screen, worker or queue keeps its place when the answer comes.
  return jump.length > 0
    ? [...first, ...named]
    : [...named.slice(0, hitsMax - labelled.length), ...labelled];
}

const labelledMax = 5;
const typingMs = 150;

/** The jobs that have a label with this value. It is undefined until the master has answered. */
function useLabelled(text: string): Hit[] | undefined {
  const [settled, setSettled] = useState("");
  useEffect(() => {
    const timer = setTimeout(() => setSettled(text), typingMs);
    return () => clearTimeout(timer);
  }, [text]);
  const mayBeValue = text !== "" && text.length <= limits.labelCharsMax;
  const { data } = useRead({
    key: ["jobs by value", text],
    enabled: mayBeValue && settled === text,
    ask: (options) => client.jobs({ filter: isTerm(anyLabel, text), limit: labelledMax }, options),
  });
  if (!mayBeValue) return [];
  if (!data) return undefined;
  const hits = data.items.map(({ id, labels, state, ...job }) => {
    const found = Object.fromEntries(Object.entries(labels).filter(([, value]) => value === text));
    const title = `${jobTitle(job)} ${shortId(id)}`;
    return {
      to: `/jobs/${id}`,
      kind: `job with this label, ${state}`,
      text: `${labelText(found)} · ${title}`,
    };
  });
  return data.total > 1
    ? [listOf(text, `${plural(data.total, "job")} with this label value`), ...hits]
    : hits;
}

function listOf(value: string, kind: string): Hit {
  return { to: `/jobs?filter=${encodeURIComponent(isTerm(anyLabel, value))}`, kind, text: value };
}
