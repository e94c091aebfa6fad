using System.ComponentModel;
using Quorate.Mvcc.Reading;

namespace Quorate.Mvcc;

public sealed partial class Keyspace
{
    /// <summary>
    /// The limits on slow responses for programs that call <see cref="RangeResult.SendSlowly"/>. The server itself uses
    /// <c>LongReadLimiter</c>.
    /// </summary>
    public SlowReads SlowReads { get; } = new(TimeProvider.System);

    /// <summary>The former name of <see cref="BeginStoringIndex"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public void BeginCheckpoint() => BeginStoringIndex();

    /// <summary>The former name of <see cref="StoreIndex"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public void StoreCheckpoint(long least) => StoreIndex(least);
}
