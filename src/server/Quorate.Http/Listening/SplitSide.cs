namespace Quorate.Http.Listening;

/// <summary>The protocol of a connection on a shared port.</summary>
internal enum SplitSide
{
    Http1,
    Http2,
    Tls,
}
