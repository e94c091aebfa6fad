namespace Quorate.EndToEnd.Tests.Matrix;

/// <summary>Something that happens to a cluster while applications use it.</summary>
/// <param name="Breaks">How often a member stops or the leader changes. Each time can catch a call in flight.</param>
internal sealed record ClusterEvent(string Name, int Breaks, Func<Operator, Task> Run)
{
    public static readonly ClusterEvent[] All =
    [
        // These two libraries fail if they have a password while authentication is off.
        new("auth-enable", 1, steps => steps.EnableAuthAsync())
        {
            Prepare = steps => steps.DisableAuthAsync(),
            DeniesCalls = true,
            Without = ["node", "dotnet-etcd"],
        },
        new("upgrade", 3, steps => steps.RestartAllAsync()) { Prepare = steps => steps.DowngradeAsync() },

        // It comes early, so that the other events happen to a recovered cluster.
        new("recover", 1, steps => steps.RecoverAsync()) { IsPlanned = false, IsOutage = true },
        new("restart", 3, steps => steps.RestartAllAsync()),
        new("leader-move", 1, steps => steps.MoveLeaderAsync()),
        new("removal", 1, steps => steps.RemoveLeaderAsync()),
        new("join", 0, steps => steps.JoinAsync()) { Members = 2 },
        new("addition", 0, steps => steps.AddAsync()) { Members = 2 },
        new("drain", 2, steps => steps.DrainAsync()),
        new("replacement", 2, steps => steps.ReplaceAsync()),
        new("defragmentation", 0, steps => steps.DefragmentAsync()),
        new("snapshot", 1, steps => steps.InstallSnapshotAsync()),
        new("certificate", 0, steps => steps.RotateCertificateAsync()),
        new("killed-leader", 1, steps => steps.KillLeaderAsync()) { IsPlanned = false },
        new("replica", 3, steps => steps.RestartAllAsync()) { Prepare = steps => steps.AddReplicaAsync() },

        // The voters are left alone, because what Go etcd does to clients is not Quorate's fault.
        new("replica-of-go", 0, steps => steps.WriteLargeValueAsync())
        {
            Prepare = steps => steps.AddOurReplicaAsync(),
            HasGoVoters = true,
        },
    ];

    public bool IsPlanned { get; private init; } = true;

    /// <summary>Whether all members are down for a while. The failed calls then measure only the operator's speed.</summary>
    public bool IsOutage { get; private init; }

    /// <summary>
    /// Whether calls are judged by their nameless certificate until the client logs in. etcd answers "permission denied" then,
    /// and so does Quorate, but Go's client logs in only after other errors, or for a new stream.
    /// </summary>
    public bool DeniesCalls { get; private init; }

    /// <summary>Whether the event happens only to the cluster of Go etcd, and judges a member of Quorate in it.</summary>
    public bool HasGoVoters { get; private init; }

    /// <summary>The size of the cluster before the event.</summary>
    public int Members { get; private init; } = 3;

    /// <summary>The clients that cannot take part.</summary>
    public string[] Without { get; private init; } = [];

    /// <summary>What comes before the event, and is not judged.</summary>
    public Func<Operator, Task> Prepare { get; private init; } = _ => Task.CompletedTask;
}
