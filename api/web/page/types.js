// The JSON that the server sends. proto/overview.proto and api/view/finding_view.h explain the
// fields. The browser does not load this file; only the type checker reads it.

/**
 * @typedef {{key: string, value: string}} Label
 * @typedef {{code: string, cause: string, remedy: string}} Warning
 * @typedef {{id: string, name: string, role: string, leader: boolean, state: string,
 *   gossip: string, availability: string, message: string, address: string, version: string,
 *   labels: Label[], warnings: Warning[], behindNat: boolean, publicAddress: string}} Node
 * @typedef {{subnet: string, size: number, used: number, free: number}} Subnet
 * @typedef {{id: string, name: string, driver: string, ingress: boolean, internal: boolean,
 *   encryption: string, subnets: Subnet[], labels: Label[]}} Network
 * @typedef {Warning & {severity: string}} ServiceProblem
 * @typedef {{id: string, name: string, mode: string, image: string, wanted: number,
 *   running: number, completed: number, update: string, ports: string[], networkIds: string[],
 *   addresses: string[], labels: Label[], stack: string, problems: ServiceProblem[],
 *   floatingIps: string[], nextRun: string}} Service
 * @typedef {{running: number, measured: number, milliCpus: number, memoryBytes: number,
 *   log: {time: number, task: string, text: string}[]}} Details
 * @typedef {{id: string, serviceId: string, nodeId: string, slot: number, state: string,
 *   message: string, since: number, addresses: string[], lastError: string,
 *   looping: boolean}} Task
 * @typedef {{id: string, name: string, networkId: string, nodeId: string,
 *   addresses: string[]}} Endpoint
 * @typedef {{fromId: string, toId: string, direction: string, port: string, code: string,
 *   detail: string, since: number}} Path
 * @typedef {{fromId: string, toId: string, transport: string, relayed: boolean, relayId: string,
 *   roundTripUs: number, lossPercent: number}} Route
 * @typedef {{client: string, server: string, clientId: string, serverId: string, port: string,
 *   direction: string, verdict: string, count: number, last: number}} Flow
 * @typedef {{number: number, time: number, type: string, action: string, name: string,
 *   attributes: Label[]}} Event
 * @typedef {{clusterId: string, nodeId: string, notices: string[], listsMissing: boolean,
 *   nodes: Node[], networks: Network[], services: Service[], tasks: Task[],
 *   endpoints: Endpoint[], paths: Path[], events: Event[], routes: Route[],
 *   flows: Flow[], now: number}} Overview
 *
 * @typedef {{Name: string, Node: string, Result: string, Detail: string}} Hop
 * @typedef {{Code: string, Severity: string, Summary: string, Evidence: string[],
 *   Remedy: string, Nodes: string[], Services: string[]}} Finding
 * @typedef {{Source: string, Destination: string, Reachable: boolean, Hops: Hop[],
 *   Cause: Finding | null}} Explanation
 */
export {};
