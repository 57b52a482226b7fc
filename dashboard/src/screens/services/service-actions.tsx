// What the owner of a service and operators can do to it. Each action asks first, and says what will happen.

import { useNavigate } from "@tanstack/react-router";
import { useState } from "react";
import type { AnyView } from "../../../../src/client/index.ts";
import type { ServiceVersionView } from "../../../../src/client/index.ts";
import { serviceLimits } from "../../../../src/protocol/limits/services.ts";
import { newestVersion } from "../../../../src/display/service-text.ts";
import { plural } from "../../../../src/text/format.ts";
import { useAccess } from "../../api/access.ts";
import { client, untilDone } from "../../api/client.ts";
import { Dialog } from "../../ui/dialog.tsx";
import { Confirm } from "../actions/change-buttons.tsx";
import { mayHaveSent, sendOnce } from "../actions/send-once.ts";

interface ServiceProps {
  readonly service: AnyView<"service">;
}

/** A rollback holds its version from the click on, so a colleague's deploy cannot change what is confirmed. */
type PendingAction =
  | { readonly kind: "scale" | "restart" | "remove" }
  | { readonly kind: "rollback"; readonly version: ServiceVersionView };

function useMayChange(service: AnyView<"service">): boolean {
  return useAccess().mayChange(service) && service.state !== "removing";
}

export function Actions({ service }: ServiceProps) {
  const [asked, setAsked] = useState<PendingAction>();
  if (!useMayChange(service)) return null;
  const { versions, rollbackTo, next } = service;
  // While a rollback is under way, its goal is already the next version.
  const back = versions.find(({ number }) => number === rollbackTo && number !== next);
  const close = () => setAsked(undefined);
  const button = (name: string, ask: PendingAction) => (
    <button type="button" onClick={() => setAsked(ask)}>
      {name}
    </button>
  );
  return (
    <div className="actions">
      {back ? button("Roll back", { kind: "rollback", version: back }) : null}
      {button("Scale", { kind: "scale" })}
      {button("Restart", { kind: "restart" })}
      {button("Remove", { kind: "remove" })}
      <Dialog title={titleOf(service, asked)} open={asked !== undefined} onClose={close}>
        {asked?.kind === "rollback" ? (
          <Rollback service={service} version={asked.version} onClose={close} />
        ) : null}
        {asked?.kind === "scale" ? <Scale service={service} onClose={close} /> : null}
        {asked?.kind === "restart" ? <Restart service={service} onClose={close} /> : null}
        {asked?.kind === "remove" ? <Remove service={service} onClose={close} /> : null}
      </Dialog>
    </div>
  );
}

const verbs = { rollback: "Roll back", scale: "Scale", restart: "Restart", remove: "Remove" };

const titleOf = ({ name }: AnyView<"service">, asked: PendingAction | undefined): string =>
  asked ? `${verbs[asked.kind]} ${name}` : name;

/** The button of one kept version. The version that the service runs, or is going to, has none. */
export function ReturnTo({
  service,
  version,
}: ServiceProps & { readonly version: ServiceVersionView }) {
  const [asks, setAsks] = useState(false);
  if (!useMayChange(service)) return null;
  const verb = returnVerb(service, version);
  const close = () => setAsks(false);
  return (
    <div className="return">
      {version.number === (service.next ?? service.current) ? null : (
        <button type="button" onClick={() => setAsks(true)}>
          {verb}
        </button>
      )}
      <Dialog title={`${service.name}: ${verb}`} open={asks} onClose={close}>
        <Rollback service={service} version={version} onClose={close} />
      </Dialog>
    </div>
  );
}

const returnVerb = ({ current }: AnyView<"service">, { number }: ServiceVersionView): string =>
  number <= (current ?? 0) ? `Roll back to v${number}` : `Deploy v${number} again`;

interface FormProps extends ServiceProps {
  readonly onClose: () => void;
}

function Rollback(props: FormProps & { readonly version: ServiceVersionView }) {
  const { service, version, onClose } = props;
  const { name, current, next } = service;
  const { number } = version;
  return (
    <Confirm
      verb={returnVerb(service, version)}
      send={() => client.setService(name, { version: number }, untilDone)}
      onClose={onClose}
    >
      {number === current && next !== null ? (
        <p>
          The deploy of v{next} is aborted. Its replicas stop, and v{number} is scaled back up.
        </p>
      ) : (
        <p>
          v{number} is restored with its files, settings and variables. {howItStarts(version)}
        </p>
      )}
      {version.state === "failed" ? <p className="tone-bad">v{number} has failed before.</p> : null}
    </Confirm>
  );
}

const howItStarts = (version: ServiceVersionView | undefined): string =>
  version?.stopFirst
    ? "The old replicas stop before the new ones start, so calls wait in the meantime."
    : "Each old replica stops when a new one is ready.";

function Restart({ service, onClose }: FormProps) {
  const version = newestVersion(service);
  const subject = `restart service ${service.name}`;
  const request = { params: { service: service.name }, json: { restart: true } } as const;
  return (
    <Confirm verb="Restart" send={() => sendOnce(subject, "setService", request)} onClose={onClose}>
      <p>
        The code and settings of v{version?.number} are deployed as a new version.{" "}
        {howItStarts(version)}
      </p>
      {mayHaveSent(subject) ? (
        <p className="caution">
          Your last click may have restarted it. If it has, “Restart” changes nothing.
        </p>
      ) : null}
    </Confirm>
  );
}

function Scale({ service, onClose }: FormProps) {
  const [min, setMin] = useState(String(service.replicas.min));
  const [max, setMax] = useState(String(service.replicas.max));
  const replicas = { min: Number(min), max: Number(max) };
  const field = (name: string, value: string, set: (text: string) => void, least: number) => (
    <label className="field">
      {name}
      <input
        type="number"
        required
        min={least}
        max={serviceLimits.replicasMax}
        value={value}
        onChange={(event) => set(event.target.value)}
      />
    </label>
  );
  return (
    <Confirm
      verb="Scale"
      send={() => client.setService(service.name, { replicas }, untilDone)}
      onClose={onClose}
    >
      <div className="row">
        {field("At least", min, setMin, 0)}
        {field("At most", max, setMax, replicas.min)}
      </div>
      <p role="status">{min === "" || max === "" ? "Enter both numbers." : rangeText(replicas)}</p>
    </Confirm>
  );
}

function rangeText({ min, max }: { readonly min: number; readonly max: number }): string {
  if (min > max) return "The first number must not exceed the second.";
  if (max === 0) return "All replicas stop, and the service accepts no calls.";
  if (min === max) return `The service always has ${plural(min, "replica")}.`;
  const sleeps = min === 0 ? " When idle, the service scales to zero." : "";
  return `The number of replicas scales with the load.${sleeps}`;
}

function Remove({ service, onClose }: FormProps) {
  const navigate = useNavigate();
  const { name, versions } = service;
  const remove = async () => {
    await client.removeService(name, untilDone);
    // The user may have gone elsewhere while the request was retried.
    if (location.pathname === `/services/${name}`) await navigate({ to: "/services" });
  };
  return (
    <Confirm verb={`Remove ${name}`} isFinal send={remove} onClose={onClose}>
      <p>
        {name} stops accepting calls, and its replicas stop. The cluster deletes its{" "}
        {plural(versions.length, "version")} with all settings and secrets. This cannot be undone.
      </p>
    </Confirm>
  );
}
