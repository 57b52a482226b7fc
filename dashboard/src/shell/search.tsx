// The search dialog. An id jumps to its job or task, and a word finds screens, services, jobs, workers and queues.

import { useRouter } from "@tanstack/react-router";
import { useState } from "react";
import { jobTitle } from "../../../src/protocol/command-line.ts";
import { isTerm } from "../../../src/protocol/filter-fields.ts";
import { servicesQueue } from "../../../src/protocol/model.ts";
import { shortId } from "../../../src/protocol/text.ts";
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

const idPattern = /^([0-9a-f]{4,16})(?:\/(\d{1,9}))?$/;
const screens: readonly Hit[] = [
  { to: "/", kind: "screen", text: "Overview" },
  ...[
    "Jobs",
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
  const hits = useHits(text.trim()).slice(0, 12);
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
        aria-label="Id of a job or task, or a name"
        aria-expanded="true"
        aria-controls="hits"
        aria-activedescendant={hits[at] ? `hit-${at}` : undefined}
        placeholder="4f2a91c0, 4f2a91c0/17, a service, a worker …"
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
        <p className="dim">Nothing has this name. An id needs at least 4 hex digits.</p>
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
  const id = idPattern.exec(text);
  const task = id?.[2];
  const jump: Hit[] = id
    ? [
        task === undefined
          ? { to: `/jobs/${id[1]}`, kind: "job of this id", text }
          : { to: `/jobs/${id[1]}/${task}`, kind: "task of this id", text },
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
      kind: job.queue === servicesQueue ? "version of a service" : `job, ${job.state}`,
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
  return [...jump, ...all.filter((hit) => hit.text.toLowerCase().includes(wanted))];
}
