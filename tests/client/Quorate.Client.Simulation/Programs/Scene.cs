using Quorate.Client.Simulation.Core;
using Quorate.Client.Simulation.Network;

namespace Quorate.Client.Simulation.Programs;

/// <summary>The state that all simulated client applications share during one simulation run.</summary>
internal sealed record Scene(World World, Plan Plan, Etcd Etcd, ClientNetwork Network, Holders Holders);
