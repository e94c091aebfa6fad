using System.ComponentModel;

namespace Quorate.Server.Hosting;

/// <summary>The command line requests the help text.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class HelpException() : Exception("help requested");
