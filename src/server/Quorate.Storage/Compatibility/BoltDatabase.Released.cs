using System.ComponentModel;

namespace Quorate.Storage.Bolt;

public sealed partial class BoltDatabase
{
    /// <summary>The former name of <see cref="StoredIndexId"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public UInt128 CheckpointId => StoredIndexId;

    /// <summary>
    /// The bytes by which the database has grown since it was opened, but at most the size of its free pages. Only programs built
    /// against earlier releases use it.
    /// </summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public long Borrowed => Math.Max(Math.Min(Size - _sizeAtOpening, Size - DataSize), 0);
}
