// Registers the shared tokens of a master's variables once it leads (D17). The journal must name the key
// first, because a new key ends all tokens.

import { mayWrite } from "../../core/masters/level-table.ts";
import { hashOfSecret } from "../../lib/tls/certificate.ts";
import { parseToken } from "../../protocol/access/token.ts";
import { ownBearer } from "../access/bearer.ts";
import type { SharedToken } from "../storage/disk/cluster-secrets.ts";
import type { Master } from "../wiring/parts.ts";

/** Returns a function to call after each durable batch. It asks once in each term that this master leads. */
export function sharing({ loop, log }: Master, given: readonly SharedToken[]): () => void {
  let askedIn = 0;
  const register = ({ role, token }: SharedToken) => {
    const hash = hashOfSecret(parseToken(token)?.secret ?? new Uint8Array());
    const warn = (why: string) => {
      const todo = `Create another with \`skein token create NAME --role ${role} --shared\`.`;
      log.warn(`the configured ${role} token is not valid`, { why, todo });
    };
    const known = loop.peek(({ tokens }) => tokens.get(hash));
    if (known?.ended) return warn("It was revoked, and cannot be reinstated.");
    if (known?.shared && known.role === role) return;
    const terms = {
      hash,
      name: `${role}s-${hash.slice(0, 8)}`,
      role,
      invitation: false,
      shared: true,
    };
    loop.request({ kind: "makeToken", actor: ownBearer, ...terms }, 512, (answer) => {
      if (answer.ok) return;
      if (answer.code === "conflict") warn(answer.message);
      else askedIn = 0;
    });
  };
  return () => {
    if (given.length === 0 || !loop.leads) return;
    const term = loop.peek((state) => (mayWrite(state, "tokenMade", 2) ? state.term : 0));
    if (term <= askedIn) return;
    askedIn = term;
    given.forEach(register);
  };
}
