// Lists what a bulk action says about single jobs: why it skips them, and what it warns of.

import { Link } from "@tanstack/react-router";
import { namesText } from "../../../../src/client/recovery-text.ts";
import type { JobNames } from "../../../../src/protocol/routes/bulk-view.ts";
import { count, shortId } from "../../../../src/text/format.ts";
import { Prose } from "../../ui/prose.tsx";

export interface Remark extends JobNames {
  readonly id: string;
  readonly kind?: string;
  readonly message?: string | undefined;
  readonly hint?: string | undefined;
  readonly warnings?: readonly string[] | undefined;
}

const shownMax = 100;

export function Remarks({ remarks }: { readonly remarks: readonly Remark[] }) {
  const lines = remarks.flatMap(({ id, kind, message, hint, warnings = [], ...job }) => {
    const refusal = message === undefined ? [] : [hint ? `${message} ${hint}` : message];
    const texts = [...refusal, ...warnings.map((one) => `Warning: ${one}`)];
    return texts.map((text) => ({ id, kind, names: namesText(job), text }));
  });
  if (lines.length === 0) return null;
  return (
    <ul className="outcomes" aria-label="Remarks on single jobs">
      {lines.slice(0, shownMax).map(({ id, kind, names, text }) => (
        <li key={id + text}>
          <Link to="/jobs/$job" params={{ job: id }} target="_blank">
            <code>{shortId(id)}</code>
          </Link>
          {kind === undefined ? "" : ` (${kind})`}
          {names} <Prose text={text} />
        </li>
      ))}
      {lines.length > shownMax ? <li>and {count(lines.length - shownMax)} more</li> : null}
    </ul>
  );
}
