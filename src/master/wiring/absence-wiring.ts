// Connects the part that forgets masters and workers that are away.

import { AbsentMasters } from "../masters/leading/absences.ts";
import type { Master, Stores } from "./parts.ts";

interface Wiring extends Pick<Master, "loop" | "identity" | "clock"> {
  readonly stores: Stores;
  readonly parts: () => Master;
}

export function wireAbsences({ loop, identity, stores, parts, clock }: Wiring): AbsentMasters {
  const excuseOf = (id: string) => parts().troubles.evidence.excuseOf(id);
  return new AbsentMasters({
    clock,
    loop,
    own: identity.id,
    live: () => parts().peers.live(),
    ...(stores.journal.engine === "postgres" && { excuseOf }),
  });
}
