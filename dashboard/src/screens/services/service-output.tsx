// The newest output of a service: all replicas of one version, merged by time.

import { useMemo, useState } from "react";
import type { AnyView, ServiceVersionView } from "../../../../src/client/index.ts";
import { newestVersion } from "../../../../src/display/service-text.ts";
import { plural } from "../../../../src/text/format.ts";
import { useVersionLines } from "../../api/services.ts";
import { Lines } from "../../ui/log-view.tsx";
import { Card, Loading, LoadError } from "../../ui/parts.tsx";
import { Find, linesOf } from "../job/merged-logs.tsx";

/** Until the user chooses a version, the output follows the service through its deploys. */
export function Output({ service }: { readonly service: AnyView<"service"> }) {
  const [chosen, setChosen] = useState<number>();
  const shown = service.versions.find(({ number }) => number === chosen) ?? newestVersion(service);
  if (!shown) return null;
  return (
    <Card title="Output" wide>
      <div className="row" role="group" aria-label="Output source">
        {service.versions.map(({ number }) => (
          <button
            key={number}
            type="button"
            className="chip"
            aria-pressed={number === shown.number}
            onClick={() => setChosen(number)}
          >
            v{number}
          </button>
        ))}
      </div>
      <VersionLines name={service.name} version={shown} />
    </Card>
  );
}

function VersionLines(props: { readonly name: string; readonly version: ServiceVersionView }) {
  const { job, number } = props.version;
  const [grep, setGrep] = useState("");
  const { data, error } = useVersionLines(job, grep);
  const items = data?.items;
  const lines = useMemo(() => linesOf(items ?? []), [items]);
  const when = data?.isCut ? "lately" : "so far";
  const empty = grep === "" ? `No output ${when}.` : `No line contains “${grep}” ${when}.`;
  return (
    <div className="log">
      <header>
        <Find of="all replicas" onFind={setGrep} />
        <span className="dim num">
          {plural(lines.length, "line")}
          {data?.isCut ? "; earlier ones are omitted" : ""}
        </span>
        <span className="grow" />
        <code className="dim">
          skein logs {props.name} --version {number}
        </code>
      </header>
      {data?.partial === undefined ? null : (
        <p className="note partial" role="note">
          {data.partial}
        </p>
      )}
      {error && !data ? <LoadError error={error} what="The output" /> : null}
      {data ? <Lines lines={lines} empty={empty} /> : error ? null : <Loading what="output" />}
    </div>
  );
}
