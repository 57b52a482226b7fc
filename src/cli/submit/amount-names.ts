// Catches `--needs cpus=2`. Any name but cpu, memory and gpu is a custom amount, so the job would wait for ever.

import type { Client } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { take } from "../invocation/lists.ts";
import { usageError } from "../text/errors.ts";

/** `--needs custom.cpus=2` asks for the custom amount, even while no worker offers it. */
export const ownPrefix = "custom.";

const usualNames = {
  cpu: /^(?:n|v|num[-_]?)?(?:cpus?|cores?)(?:[-_]per[-_]task)?$/i,
  gpu: /^(?:n|num[-_]?|nvidia\.com\/)?gpus?(?:[-_]per[-_]task)?$/i,
  memory: /^(?:mem|memory|ram)(?:[-_]mi?b)?$/i,
};

/** Returns Skein's name for the resource that other tools call by this name. */
export function meantAmount(name: string): string | undefined {
  const [meant] = Object.entries(usualNames).find(([, names]) => names.test(name)) ?? [];
  return meant === name ? undefined : meant;
}

/** Refuses such a name, unless a worker really offers an amount of it. */
export async function checkAmountNames(
  { needs = {} }: { readonly needs?: Readonly<Record<string, string>> | undefined },
  client: Pick<Client, "workers">,
): Promise<void> {
  // A value with a unit is no custom amount, and `needsOf` refuses it without asking the cluster.
  const suspicious = Object.entries(needs).filter(
    ([name, text]) => meantAmount(name) !== undefined && !Number.isNaN(Number(text)),
  );
  if (suspicious.length === 0) return;
  const workers = await take(10_000, (part) => client.workers(part)).catch((error: unknown) => {
    if (error instanceof SkeinError && error.code === "forbidden") return undefined;
    throw error;
  });
  for (const [name, text] of suspicious) {
    if (workers?.items.some(({ amounts }) => name in amounts) ?? true) continue;
    throw usageError(
      `--needs: no worker offers a resource named "${name}".`,
      `Use ${meantAmount(name)}=${text}. For a custom resource, use ${ownPrefix}${name}=${text}.`,
    );
  }
}
