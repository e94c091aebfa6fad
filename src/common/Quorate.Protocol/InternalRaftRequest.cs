namespace Quorate.Protocol;

internal sealed partial class InternalRaftRequest
{
    /// <summary>
    /// Whether applying the request may return a <c>LazyResponse</c>, whose key-value pairs the caller reads afterwards, so that
    /// the applier need not read them. This is not a part of the log entry.
    /// </summary>
    internal bool AcceptsLazyResponse { get; init; }
}
