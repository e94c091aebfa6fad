using System.Runtime.CompilerServices;
using Quorate.Server.Hosting;

// EtcdUrl has moved to another assembly. It was released in this one, where programs compiled against that release still look for
// it.
[assembly: TypeForwardedTo(typeof(EtcdUrl))]
