namespace Quorate.Replication.Start.Rules;

// Each stage of a start has its own facts. All of them are required, so that a forgotten one cannot permit a start.

/// <summary>What a start knows from its settings and from the earlier steps of its process.</summary>
internal sealed record ProcessFacts
{
    public required bool HasForceFlag { get; init; }

    /// <summary>Whether this process has made an earlier attempt to run the member.</summary>
    public required bool IsRetry { get; init; }

    /// <summary>Whether the database was lost, and another member has just sent its own.</summary>
    public required bool IsRepaired { get; init; }
}

/// <summary>What a start knows before it opens the database and the log.</summary>
internal sealed record OpeningFacts
{
    /// <inheritdoc cref="StartRules.Forces"/>
    public required bool Forces { get; init; }

    /// <summary>Whether an earlier run has recorded a reason why the member must not start.</summary>
    public required bool IsFenced { get; init; }
}

/// <summary>What the opened data directory says.</summary>
internal sealed record DataFacts
{
    /// <summary>Whether the data is of a newer version of etcd than the member emulates.</summary>
    public required bool IsOfNewerVersion { get; init; }

    /// <summary>Whether there is data of the v2 API, which the operator has not given up.</summary>
    public required bool WouldLoseV2Keys { get; init; }

    /// <summary>Whether the last snapshot's file is lost, and the log does not confirm the members in the database.</summary>
    public required bool HasUnconfirmedMembers { get; init; }

    /// <summary>Whether the database is ahead of the log, which has then lost acknowledged entries.</summary>
    public required bool HasLostLogEnd { get; init; }

    /// <summary>Whether the database lists members that Raft does not have. They would count as voters that are down.</summary>
    public required bool ListsFormerMembers { get; init; }

    /// <summary>Whether Quorate has made the last commit, or has written <c>member/history</c>.</summary>
    public required bool HasRunQuorate { get; init; }

    /// <summary>Whether the last start had --force-new-cluster too, as <c>member/forced</c> records.</summary>
    public required bool IsFlagSpent { get; init; }

    /// <summary>Whether <c>member/forced</c> records that a peer has run without this member.</summary>
    public required bool HasPeerGoneOn { get; init; }

    /// <summary>Whether the database or the log removes this member.</summary>
    public required bool IsRemoved { get; init; }

    /// <summary>Whether this member is the only one at the end of its log.</summary>
    public required bool IsAlone { get; init; }

    /// <summary>Whether no quorum can exist without this member, by its applied configuration and each later one.</summary>
    public required bool IsInEveryQuorum { get; init; }
}
