namespace Quorate.Simulation.Histories;

/// <summary>
/// The kind of a <see cref="KeyStep"/>, which is one operation on a key. The kind determines which state the key must have before
/// the operation, and which it has afterwards.
/// </summary>
internal enum StepKind
{
    Put,
    PutIfUnchanged,

    /// <summary>A conditional put whose condition did not hold.</summary>
    FindChanged,
    Delete,

    /// <summary>A delete request that got no response, so it is unknown whether the key existed.</summary>
    DeleteAnything,

    /// <summary>A deletion of a key that did not exist.</summary>
    FindNothing,
    Read,
}
