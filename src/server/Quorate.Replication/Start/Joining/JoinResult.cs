using Quorate.Replication.Membership;
using Quorate.Replication.Start.Rules;

namespace Quorate.Replication.Start.Joining;

/// <summary>The cluster that --join has found for a member without data.</summary>
/// <param name="Version">The etcd version that the member must behave like.</param>
/// <param name="Kind">
/// <see cref="StartKind.Enrol"/> if the cluster runs, and lists the member as a learner or as the second of two voters.
/// Otherwise <see cref="StartKind.Found"/>.
/// </param>
internal sealed record JoinResult(RemoteCluster Cluster, Version Version, StartKind Kind);
