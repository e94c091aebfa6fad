namespace Quorate.Simulation.Histories;

internal enum OperationKind
{
    Put,
    PutIfUnchanged,
    Delete,
    Read,
    SerializableRead,

    /// <summary>A serializable read of an older revision.</summary>
    ReadInThePast,

    /// <summary>Puts two keys if the first key still has the expected modification revision.</summary>
    Transaction,
}
