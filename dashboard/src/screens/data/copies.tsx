// Lists stored payloads with the locations of their copies.

import type { CopiesView } from "../../../../src/client/index.ts";
import { sizeText } from "../../../../src/text/format.ts";
import { Name } from "../../ui/parts.tsx";

type Payload = CopiesView & { readonly name?: string | null };

export function Copies({ payloads }: { readonly payloads: readonly Payload[] }) {
  return (
    <ul className="copies">
      {payloads.map(({ hash, name, size, workers, masters, away, store }) => {
        const locations = [...workers, ...masters.map((id) => `master ${id}`)];
        return (
          <li key={hash}>
            {name ? <Name text={name} /> : <code title={hash}>{hash.slice(0, 12)}</code>}
            {size === null ? null : <span className="dim num">{sizeText(size)}</span>}
            {store ? <span>in the {store}</span> : null}
            {locations.length > 0 ? <span>on {locations.join(", ")}</span> : null}
            {store || locations.length > 0 ? null : <b className="tone-bad">no copy</b>}
            {away.length > 0 ? <span className="dim">away: {away.join(", ")}</span> : null}
          </li>
        );
      })}
    </ul>
  );
}
