using System.ComponentModel;

namespace Quorate.Server.Browser;

/// <summary>Whether the member serves the browser console (<c>--console</c>).</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum ConsoleMode
{
    /// <summary>The pages are served.</summary>
    On,

    /// <summary>The pages are served without anything that writes. The API does not change.</summary>
    ReadOnly,

    Off,
}
