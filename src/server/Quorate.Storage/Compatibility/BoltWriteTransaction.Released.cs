using System.ComponentModel;

namespace Quorate.Storage.Bolt;

public sealed partial class BoltWriteTransaction
{
    /// <summary>The former name of <see cref="StoredIndexId"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public UInt128 CheckpointId
    {
        get => StoredIndexId;
        set => StoredIndexId = value;
    }
}
