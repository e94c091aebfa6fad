// What the packages use of newer platforms, for those that are built for .NET 8 too.
#if !NET9_0_OR_GREATER
namespace System.Threading
{
    /// <summary>A lock with a type of its own; here a monitor does the work.</summary>
    internal sealed class Lock
    {
        private readonly object _monitor = new();

        public Scope EnterScope()
        {
            Monitor.Enter(_monitor);
            return new Scope(_monitor);
        }

        public readonly ref struct Scope(object monitor)
        {
            public void Dispose() => Monitor.Exit(monitor);
        }
    }
}

namespace System.Runtime.CompilerServices
{
    /// <summary>The compiler knows it by its name.</summary>
    [AttributeUsage(AttributeTargets.Method | AttributeTargets.Constructor | AttributeTargets.Property, Inherited = false)]
    internal sealed class OverloadResolutionPriorityAttribute(int priority) : Attribute
    {
        public int Priority => priority;
    }
}
#endif
