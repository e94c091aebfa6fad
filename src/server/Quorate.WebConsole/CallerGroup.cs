namespace Quorate.WebConsole;

/// <summary>Each group has limits of its own, so that neither strangers nor ordinary users can lock root out.</summary>
internal enum CallerGroup
{
    Strangers,
    Users,
    Root,
}
