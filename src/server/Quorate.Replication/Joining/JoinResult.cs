using Quorate.Replication.Membership;

namespace Quorate.Replication.Joining;

/// <summary>The cluster that --join has found for a member without data.</summary>
/// <param name="Version">The etcd version that the member must behave like.</param>
/// <param name="IsEnrolled">
/// Whether the cluster runs, and lists the member as a learner or as the second of two voters. Otherwise the member founds it.
/// </param>
internal sealed record JoinResult(RemoteCluster Cluster, Version Version, bool IsEnrolled);
