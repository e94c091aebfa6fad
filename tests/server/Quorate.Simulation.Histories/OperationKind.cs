namespace Quorate.Simulation.Histories;

public enum OperationKind
{
    Put,
    PutIfUnchanged,
    Delete,
    Read,
    SerializableRead,

    /// <summary>Of an older revision, without being linearizable.</summary>
    ReadInThePast,

    /// <summary>Puts two keys if the first is unchanged.</summary>
    Transaction,
}
