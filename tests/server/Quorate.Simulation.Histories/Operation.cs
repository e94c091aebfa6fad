namespace Quorate.Simulation.Histories;

/// <summary>
/// What a client did and what came of it. Each value is written once in a run, so that a value names the write it comes from.
/// </summary>
public sealed class Operation
{
    public required int Client { get; init; }

    public required OperationKind Kind { get; init; }

    public required string Key { get; init; }

    /// <summary>Written, or read; null for a deletion and for an absent key.</summary>
    public string? Value { get; set; }

    /// <summary>Of a transaction: the key that it puts beside the first one.</summary>
    public string? SecondKey { get; init; }

    public string? SecondValue => SecondKey is null ? null : Value + "+";

    /// <summary>For a read in the past: the revision that it asks for.</summary>
    public long AtRevision { get; init; }

    /// <summary>It was refused in a way that says that nothing was done.</summary>
    public bool IsRefused { get; set; }

    /// <summary>For a conditional put: the revision of the key that it asks for.</summary>
    public long ExpectedRevision { get; init; }

    /// <summary>Time of the call, virtual in a simulation.</summary>
    public required TimeSpan Begun { get; init; }

    /// <summary>Time of the answer; null while there is none, and for one that left open what happened.</summary>
    public TimeSpan? Answered { get; set; }

    /// <summary>The revision of the answer's header.</summary>
    public long Revision { get; set; }

    /// <summary>The key's revision that was read.</summary>
    public long ModRevision { get; set; }

    /// <summary>Of a conditional put: whether the condition held. Of a deletion: whether there was something to delete.</summary>
    public bool HasChanged { get; set; }

    public override string ToString() =>
        $"client {Client} {Kind} {Key}={Value} [{Begun.TotalSeconds:f3}, {Answered?.TotalSeconds:f3}] revision {Revision} mod {ModRevision}"
        + (HasChanged ? " changed" : "");
}
