namespace Quorate.Server.Browser;

/// <summary>Whether the member serves the browser console (<c>--console</c>).</summary>
internal enum ConsoleMode
{
    /// <summary>The console is served, and its users can make the changes that their permissions allow.</summary>
    On,

    /// <summary>The console is served, but offers and accepts no changes. Clients of the ordinary API can still write.</summary>
    ReadOnly,

    Off,
}
