using System.ComponentModel;

namespace Quorate.Server.Replication;

public sealed partial record MemberOptions
{
    /// <summary>The former name of <see cref="StoredIndexBytes"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public long CheckpointBytes { get => StoredIndexBytes; init => StoredIndexBytes = value; }

    /// <summary>The former name of <see cref="StoredIndexInterval"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public TimeSpan CheckpointInterval { get => StoredIndexInterval; init => StoredIndexInterval = value; }

    /// <summary>The former name of <see cref="StoredIndexPath"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public string CheckpointPath => StoredIndexPath;
}
