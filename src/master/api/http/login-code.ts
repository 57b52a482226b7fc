// Creates a one-time login code for a browser (login.ts). The request needs the token.

import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Answer, ApiContext, Call } from "./handler.ts";

export async function loginCode(
  { login, clock }: ApiContext,
  { request, reply }: Call<"loginCode">,
): Promise<Answer<"loginCode">> {
  const { authorization, host = "" } = request.headers;
  if (!authorization) {
    const message = "A browser session cannot create login codes.";
    throw new SkeinError("unauthorized", message, { hint: "Run `skein ui`, which has the token." });
  }
  const code = login.newCode();
  reply.header("cache-control", "no-store");
  const expires = new Date(clock.wall() + limits.loginCodeMs).toISOString();
  // Use the request's own host, which is known to reach this master.
  return { code, url: `http://${host}/login#${code}`, expires };
}
