namespace Quorate.Simulation.Histories;

/// <summary>What a <see cref="KeyStep"/> requires of the key's state, and how it changes it.</summary>
internal enum StepKind
{
    Put,
    PutIfUnchanged,

    /// <summary>A conditional put whose condition did not hold.</summary>
    FindChanged,
    Delete,

    /// <summary>A deletion without a response, so it is unknown whether the key existed.</summary>
    DeleteAnything,

    /// <summary>A deletion of a key that did not exist.</summary>
    FindNothing,
    Read,
}
