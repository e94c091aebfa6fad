namespace Quorate.Simulation.Histories;

/// <summary>
/// A client's request and its outcome. Each value is written only once in a run, so a value identifies its write.
/// </summary>
internal sealed class Operation
{
    public required int Client { get; init; }

    public required OperationKind Kind { get; init; }

    public required string Key { get; init; }

    /// <summary>The value that was written or read; null for a deletion and for an absent key.</summary>
    public string? Value { get; set; }

    /// <summary>For a transaction: the second key that it puts.</summary>
    public string? SecondKey { get; init; }

    public string? SecondValue => SecondKey is null ? null : Value + "+";

    /// <summary>For a read of an old revision: the requested revision.</summary>
    public long AtRevision { get; init; }

    /// <summary>Whether the request failed with an error that guarantees that it had no effect.</summary>
    public bool IsRefused { get; set; }

    /// <summary>For a conditional put: the modification revision that the key must have.</summary>
    public long ExpectedRevision { get; init; }

    /// <summary>The time of the request. In a simulation it is virtual time.</summary>
    public required TimeSpan Begun { get; init; }

    /// <summary>The time of the response; null if there is none yet, or if the outcome is unknown.</summary>
    public TimeSpan? Answered { get; set; }

    /// <summary>The revision in the response header.</summary>
    public long Revision { get; set; }

    /// <summary>For a read: the modification revision of the key.</summary>
    public long ModRevision { get; set; }

    /// <summary>For a conditional put: whether the condition held. For a deletion: whether the key existed.</summary>
    public bool HasChanged { get; set; }

    public override string ToString() =>
        $"client {Client} {Kind} {Key}={Value} [{Begun.TotalSeconds:f3}, {Answered?.TotalSeconds:f3}] "
        + $"revision {Revision} mod {ModRevision}"
        + (HasChanged ? " changed" : "");
}
