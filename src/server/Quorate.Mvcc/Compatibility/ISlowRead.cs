using System.ComponentModel;

namespace Quorate.Mvcc.Reading;

/// <summary>A response that is read from the database while its client receives it.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface ISlowRead
{
    /// <summary>The number of bytes that the client's connection has accepted so far.</summary>
    long Sent { get; }

    /// <summary>
    /// Copies the rest of the response into memory and closes the read transaction. Returns the size of the copy in bytes.
    /// Returns null, without copying, if the size would exceed the limit or if the response is being written at this moment.
    /// </summary>
    long? TryCopyRest(long limit);

    /// <summary>Closes the read transaction. The rest of the response cannot be sent then.</summary>
    void Abandon();
}
