// The types that several modules share. Those of the namespace Api come from api/openapi.json; see generate.py.

/** A node in an update. `known` is its newest status, also if it no longer responds. */
type ClusterNode = Api.Cluster["nodes"][number] & { known?: Api.Status | null };

/** An update of GET /v1/cluster/watch. */
interface Cluster extends Api.Cluster {
    nodes: ClusterNode[];
}

/** The event `events` of that stream: the past of one node. */
interface NodePast {
    id: number;
    late_ms: number;
    told: Api.Events;
}

type Helm = Api.Status["helm"];
type Finding = Api.Doctor["findings"][number];
type Step = Finding["steps"][number];
type Failure = Api.Status["clients"]["failures"][number];
type Grant = Api.Whoami["prefixes"][number];
type Ability = "read" | "write" | "admin" | "all";

/** The findings that have one cause. */
interface Cause {
    id: string;
    severity: Finding["severity"];
    findings: (Finding & { id: string })[];
    title?: string;
    /** Whether the title names the remedy instead of the problem. */
    isRemedy?: boolean;
}

/** The requests of all clients. Rates are per second, and `atMs` and the like are on the page's clock. */
interface ClientVerdict {
    all: number;
    served: number;
    failed: number;
    /** "" unless clients are failing; then "some", "most" or "all". */
    amount: string;
    cause?: Failure & { id: string };
    failingMs?: number;
    /** When most requests last failed. */
    mostMs?: number;
    /** When some requests began to succeed again. */
    leftAllMs?: number;
    burst?: { rate: number; atMs: number };
}

/** A period on the page's clock in which a node had one state. */
interface Spell {
    kind: string;
    from: number;
    to: number;
    /** The term and its leader, if the node leads or follows. */
    term?: number;
    leader?: number;
    /** The voters that the node knew, if it was absent. */
    voters?: number[];
    isOngoing?: boolean;
}

/** A period without a majority, or without a ready node. */
interface Outage {
    from: number;
    to: number;
    /** The description of a period without a majority. */
    words?: string;
    isOngoing?: boolean;
    /** Whether all voters were down at once, and only briefly. */
    isBriefStop?: boolean;
}

/** An event of the timeline. `by` is the node that reported it. */
interface TimelineEvent {
    atMs: number;
    kind: string;
    by?: number;
    term?: number;
    subject?: number;
    change?: string;
    /** The length of the absence that this event ends. */
    silentMs?: number;
}

/** A request without its token. */
interface ApiRequest {
    method?: string;
    path: string;
    headers?: Record<string, string>;
    body?: string | null;
}

type Tone = "accent" | "fine" | "warn" | "bad" | "idle";

/** A child of an element. A string is inserted as text. */
type Content = Node | string;

/** An event whose target is an element. */
type ElementEvent<Kind extends Event, Target = HTMLElement> = Kind & { target: Target };

interface MenuItem {
    words: string;
    act: () => void;
    danger?: boolean;
    /** Why the item is disabled; "" if it is not. */
    obstacle?: string;
}
