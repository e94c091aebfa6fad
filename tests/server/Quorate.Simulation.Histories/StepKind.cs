namespace Quorate.Simulation.Histories;

/// <summary>How a step of a key is judged.</summary>
internal enum StepKind
{
    Put,
    PutIfUnchanged,

    /// <summary>A condition did not hold.</summary>
    FindChanged,
    Delete,

    /// <summary>A deletion without an answer.</summary>
    DeleteAnything,

    /// <summary>A deletion that found nothing.</summary>
    FindNothing,
    Read,
}
