// The form that asks for a report on a span of time.

import { useNavigate } from "@tanstack/react-router";
import { useState } from "react";
import { parseWhen } from "../../../../src/protocol/point-in-time/as-of.ts";
import { masterNow } from "../../api/clock.ts";
import { TimeInput, toField, toWhen } from "../../ui/time-input.tsx";

const hourMs = 3_600_000;

export function SpanForm(props: { readonly since?: string; readonly until?: string }) {
  const navigate = useNavigate();
  const [since, setSince] = useState(() => fieldOf(props.since) || toField(masterNow() - hourMs));
  const [until, setUntil] = useState(fieldOf(props.until));
  return (
    <form
      className="span-form"
      aria-label="Report on any time range"
      onSubmit={(event) => {
        event.preventDefault();
        const search = { since: toWhen(since), ...(until !== "" && { until: toWhen(until) }) };
        void navigate({ to: "/incidents/report", search });
      }}
    >
      <label className="field">
        Since
        <TimeInput required value={since} onChange={(event) => setSince(event.target.value)} />
      </label>
      <label className="field">
        Until (empty means now)
        <TimeInput min={since} value={until} onChange={(event) => setUntil(event.target.value)} />
      </label>
      <button type="submit">Create report</button>
    </form>
  );
}

/** The address may also name a batch, or no point in time at all. */
function fieldOf(text = ""): string {
  const when = parseWhen(text);
  return when && "wall" in when ? toField(when.wall) : "";
}
