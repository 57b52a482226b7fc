// The limits on calls, and their current use.

import type { LimitView } from "../../../../src/protocol/apps/limit-routes.ts";
import { count, plural } from "../../../../src/text/format.ts";
import { useLimits } from "../../api/queries.ts";
import { exactTime } from "../../ui/format.ts";
import { Card, Command, Name } from "../../ui/parts.tsx";

export function Limits() {
  const items = useLimits().data?.items ?? [];
  if (items.length === 0) return null;
  return (
    <Card title="Limits on calls">
      <ol className="versions">
        {items.map((limit) => (
          <Limit key={limit.name} {...limit} />
        ))}
      </ol>
    </Card>
  );
}

function Limit(limit: LimitView) {
  const { name, per, concurrency, rate, running, used, waiting, pauses, pausedUntil } = limit;
  const allowed = [concurrency && `${count(concurrency)} at a time`, rate].filter(Boolean);
  return (
    <li>
      <div className="item-line">
        <b>
          <Name text={name} />
        </b>
        <span className="dim">
          {allowed.join(" and ")}
          {per === "cluster" ? "" : ` per ${per}`}
        </span>
        <span>
          {count(running)} running, {rate ? `${count(used)} used, ` : ""}
          {count(waiting)} waiting
        </span>
      </div>
      {pausedUntil === null ? null : (
        <>
          <p className="tone-warn">
            Paused {per === "cluster" ? "" : `for ${plural(pauses, per)} `}until{" "}
            <time dateTime={pausedUntil}>{exactTime(pausedUntil)}</time>
          </p>
          <Command text={`skein limit resume ${name}`} />
        </>
      )}
    </li>
  );
}
