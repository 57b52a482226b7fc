// The topics that an app's tasks subscribe to.

import type { SubscriptionView } from "../../../../src/protocol/topics/topic-routes.ts";
import { plural } from "../../../../src/text/format.ts";
import { useSubscriptions } from "../../api/queries.ts";
import { Ago, Card, Command, Name } from "../../ui/parts.tsx";

const warnings = {
  absent: "No worker has this task, so its jobs wait.",
  undeclared: "The deployed task does not subscribe, but still gets the messages.",
};

export function Subscriptions({ app }: { readonly app: string }) {
  const own = useSubscriptions().data?.items.filter((one) => one.app === app) ?? [];
  if (own.length === 0) return null;
  return (
    <Card title={`Subscriptions of ${app}`}>
      <ol className="versions">
        {own.map((one) => (
          <Subscription key={`${one.topic} ${one.task}`} {...one} />
        ))}
      </ol>
    </Card>
  );
}

function Subscription({ topic, task, state, since, unfinished }: SubscriptionView) {
  return (
    <li>
      <div className="item-line">
        <b>
          <Name text={topic} /> → <Name text={task} />
        </b>
        <span className="dim">
          {plural(unfinished, "unfinished job")}, subscribed <Ago at={since} />
        </span>
      </div>
      {state === "active" ? null : <p className="tone-warn">{warnings[state]}</p>}
      {state === "undeclared" ? (
        <Command text={`skein topic unsubscribe ${topic} ${task}`} />
      ) : null}
    </li>
  );
}
