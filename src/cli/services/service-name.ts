// Parses a service reference given in place of a job id: web, web@3 for a version, and web@3/0 for a replica.

import { InvalidArgumentError } from "commander";
import { SkeinError } from "../../protocol/errors.ts";
import { serviceNameProblem } from "../../protocol/services/names.ts";
import type {
  ServiceDetailView,
  ServiceVersionView,
} from "../../protocol/services/service-views.ts";

export interface ServiceName {
  readonly service: string;
  readonly version: number | undefined;
  readonly replica: number | undefined;
}

/** Returns undefined for a job's id, which no service can have as its name. */
export function parseServiceName(text: string): ServiceName | undefined {
  const [, service = "", version, replica] =
    /^([^@/]+)(?:@v?(\d{1,9}))?(?:\/(\d{1,9}))?$/.exec(text) ?? [];
  if (serviceNameProblem(service) !== undefined) return undefined;
  const number = (digits: string | undefined) =>
    digits === undefined ? undefined : Number(digits);
  return { service, version: number(version), replica: number(replica) };
}

/** Parses the value of an option. People copy "v3" from what Skein prints. */
export function versionNumber(text: string): number {
  if (/^v?[1-9]\d{0,8}$/.test(text)) return Number(text.replace("v", ""));
  throw new InvalidArgumentError("It must be a version number, such as 3.");
}

/** @throws SkeinError `not_found` */
export function keptVersion(
  { name, versions }: Pick<ServiceDetailView, "name" | "versions">,
  number: number,
): ServiceVersionView {
  const version = versions.find((one) => one.number === number);
  if (version) return version;
  const kept = versions.map((one) => `v${one.number}`).join(", ");
  throw new SkeinError("not_found", `${name} has no v${number}. Available versions: ${kept}.`, {
    hint: `\`skein service get ${name}\` describes its versions.`,
  });
}
