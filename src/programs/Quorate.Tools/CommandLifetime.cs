namespace Quorate.Tools;

/// <summary>How long a command uses its cluster, which decides whether it follows the members.</summary>
internal enum CommandLifetime
{
    /// <summary>The command ends when it has done its job.</summary>
    Short,

    /// <summary>The command runs until it is stopped, like lock and watch.</summary>
    Long,

    /// <summary>The command is also restarted with the same endpoints, like a continuous backup.</summary>
    Service,
}
