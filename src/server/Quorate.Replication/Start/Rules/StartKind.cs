namespace Quorate.Replication.Start.Rules;

/// <summary>What a start does to the log.</summary>
internal enum StartKind
{
    /// <summary>Continue from the log.</summary>
    Restart,

    /// <summary>Continue from the log, and append entries that remove all other members.</summary>
    Force,

    /// <summary>Write the initial entries of a new cluster.</summary>
    Found,

    /// <summary>Take the id that --join has obtained from a running cluster.</summary>
    Enrol,

    /// <summary>Take the id that an operator has added to the running cluster of --initial-cluster.</summary>
    JoinExisting,
}
